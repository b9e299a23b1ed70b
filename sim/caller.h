// SPDX-License-Identifier: Apache-2.0
//
// The clients of a service run (service_cluster.h). Their writes have exactly-once semantics, and they send further
// requests without waiting for answers. The Ledger checks the outcome of each write.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/ledger.h"
#include "sim/network.h"
#include "zraft/client/writes/proposer.h"

namespace zraft::sim {

class Caller {
 public:
  virtual ~Caller() = default;
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  // Sends `count` writes at once. If `answer_limit` is set, each write must be answered within that time after a member
  // has first applied it.
  void write(std::uint64_t count, Duration timeout, std::optional<Duration> answer_limit = {});
  void set_command_bytes(std::size_t bytes) { command_bytes_ = bytes; }
  void read(Duration timeout);
  // From now on, sends bursts of 1 to `count_max` writes. `every` is the mean time between two bursts.
  void keep_writing(Duration every, Duration timeout, std::uint64_t count_max = 1);

  // True if both a write and a read that began at `since` or later have succeeded.
  [[nodiscard]] bool is_served_since(Instant since) const { return since <= std::min(written_, read_); }
  [[nodiscard]] bool is_idle() const { return under_way_ == 0; }
  [[nodiscard]] std::uint64_t writes() const { return writes_; }
  [[nodiscard]] const std::string& last_error() const { return last_error_; }

 protected:
  // Requires: the referenced objects outlive this.
  Caller(World& world, Ledger& ledger, HostId host)
      : world_(world), ledger_(ledger), random_(world.fork()), host_(host) {}

  // Returns the command for `write`, a number from Ledger::add_write(), and the callback that reports its outcome.
  [[nodiscard]] std::pair<Bytes, client::Done> prepare(std::uint64_t write, std::optional<Duration> answer_limit);
  [[nodiscard]] client::Done prepare_read();

  World& world_;
  Ledger& ledger_;
  Random random_;

 private:
  virtual void send_write(Duration timeout, std::optional<Duration> answer_limit) = 0;
  virtual void send_read(Duration timeout) = 0;
  void end(const client::Outcome& outcome, Instant began, Instant& newest_success);

  const HostId host_;
  std::size_t command_bytes_ = 0;  // shorter commands are padded to this size
  std::uint64_t writes_ = 0;
  std::uint64_t under_way_ = 0;
  Instant written_;  // when the newest successful write began
  Instant read_;     // when the newest successful read began
  std::string last_error_;
  node::Lifetime lifetime_;
};

// A client in a process of its own. It writes as Client::propose() does.
class RemoteCaller final : public Caller {
 public:
  RemoteCaller(World& world, Fabric& fabric, Ledger& ledger, client::Settings settings);
  ~RemoteCaller() override;

 private:
  RemoteCaller(World& world, Fabric& fabric, Ledger& ledger, client::Settings settings, HostId host);
  void send_write(Duration timeout, std::optional<Duration> answer_limit) override;
  void send_read(Duration timeout) override;

  Fabric& fabric_;
  Process process_;
  SimLoop loop_;
  SimNetwork network_;
  client::AsyncClient client_;
  client::Proposer proposer_;
};

}  // namespace zraft::sim
