// SPDX-License-Identifier: Apache-2.0
//
// Tests etcd's authentication with one user. A process with a production etcd::GroupClient for each node turns
// authentication on, and then does one step at a time, each at a random node: it changes the user's permission or
// password, logs the user in, or reads or writes a key with the user's token. It repeats each step until the outcome is
// known. The invariant:
//   I66 a user's request succeeds exactly if its token and its permission are valid; a denied write changes nothing
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sim/locker.h"
#include "sim/network.h"
#include "sim/world.h"
#include "zraft/etcd/group/group_client.h"

namespace zraft::sim {

class Users {
 public:
  // Requires: the referenced objects outlive this one.
  Users(World& world, Fabric& fabric, HostId id, const std::string& group, const std::vector<std::string>& addresses);
  ~Users();
  Users(const Users&) = delete;
  Users& operator=(const Users&) = delete;

  // The number of actions, such as logins, reads and writes, that have completed since authentication was turned on.
  [[nodiscard]] std::uint64_t steps() const { return steps_; }
  // The member on the node that got the last request, or 0 if that node has no member.
  [[nodiscard]] raft::NodeId member() const;
  void count(std::map<std::string, std::uint64_t>& counts) const;
  [[nodiscard]] std::vector<std::string> take_broken() { return std::exchange(broken_, {}); }

 private:
  [[nodiscard]] etcd::GroupClient& any_node() { return *(used_ = &choose_node()); }
  [[nodiscard]] etcd::GroupClient& choose_node();
  void probe_nodes();
  void later(node::Task task);
  void set_up(std::size_t step);
  void administer(const kv::RevisionCommand& command, node::Task then);
  void act();
  void write();
  void read();
  // Checks `status` against the user's token and permission (I66). Returns false if the outcome is unknown.
  [[nodiscard]] bool judge(const char* what, const etcd::Status& status);
  void end_step();

  World& world_;
  Fabric& fabric_;
  Random random_;
  Process process_;
  SimLoop loop_;
  SimNetwork network_;
  std::vector<std::unique_ptr<etcd::GroupClient>> nodes_;
  etcd::GroupClient* used_ = nullptr;
  SilentCaller user_;

  Bytes password_ = "0";
  Bytes token_;
  bool is_logged_in_ = false;
  bool has_permission_ = false;
  Bytes value_;  // the expected value of the user's key; empty if the key does not exist
  std::uint64_t steps_ = 0;
  std::map<std::string, std::uint64_t> counts_;
  std::vector<std::string> broken_;
};

}  // namespace zraft::sim
