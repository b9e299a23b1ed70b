// SPDX-License-Identifier: Apache-2.0
//
// The administrator of a simulated cluster: a process that creates groups and changes their members through the client
// library.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sim/network.h"
#include "sim/world.h"
#include "zraft/admin/async_admin.h"

namespace zraft::sim {

class Operator {
 public:
  // Requires: the referenced objects outlive this one.
  Operator(World& world, Fabric& fabric, HostId id, std::vector<std::string> hosts);
  ~Operator();
  Operator(const Operator&) = delete;
  Operator& operator=(const Operator&) = delete;

  // Calls `done` within `patience` plus two seconds, which a rollback may take. Peers have the form "name@host:port".
  void create(const std::string& group, std::vector<std::string> peers, Duration patience,
              std::function<void(Result<>)> done, const std::string& backend = "memory");
  void ensure(client::NewGroup group, Duration patience, std::function<void(Result<>)> done);
  // Calls `done` at latest shortly after `patience`.
  void create_with_version(const std::string& group, const std::vector<std::string>& peers, raft::Version version,
                           std::function<void(Result<>)> done);
  void upgrade_after(Duration pause, const std::string& group, const std::vector<std::string>& hosts);
  void drop_upgrades() { wants_upgrades_ = false; }  // that have not begun
  [[nodiscard]] std::uint64_t upgrades() const { return upgrades_; }  // that have succeeded
  void change(client::MemberChange change, Duration patience, std::function<void(Result<>)> done);
  void transfer(const std::string& group, const std::string& peer, Duration patience,
                std::function<void(Result<std::string>)> done);
  void destroy(const std::string& group, const std::string& peer, Duration patience,
               std::function<void(Result<>)> done);

 private:
  World& world_;
  Fabric& fabric_;
  Random random_;
  Process process_;
  SimLoop loop_;
  SimNetwork network_;
  client::AsyncClient session_;
  bool wants_upgrades_ = true;
  std::uint64_t upgrades_ = 0;
};

}  // namespace zraft::sim
