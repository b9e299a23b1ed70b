// SPDX-License-Identifier: Apache-2.0
//
// A client of a service run (service_cluster.h). It writes exactly once, as Client::propose() does, and does not wait
// for its answers. The Ledger judges each outcome.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/ledger.h"
#include "sim/network.h"
#include "zraft/client/exactly_once.h"

namespace zraft::sim {

class Caller {
 public:
  using Place = client::AsyncClient::Place;

  // A caller inside a host keeps the order of its writes, like a handle. Requires: the referenced objects outlive this.
  Caller(World& world, Fabric& fabric, Ledger& ledger, client::Settings settings, Place place = Place::outside);
  ~Caller();
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  // Sends `count` writes in one turn. `answer_limit`: see Ledger::on_outcome().
  void write(std::uint64_t count, Duration timeout, std::optional<Duration> answer_limit = {});
  void set_command_bytes(std::size_t bytes) { command_bytes_ = bytes; }
  void read(Duration timeout);
  // Sends single writes from now on, with this mean time between them.
  void keep_writing(Duration every, Duration timeout);

  // A write and a read have succeeded that began at this time or later.
  [[nodiscard]] bool is_served_since(Instant since) const { return since <= std::min(written_, read_); }
  [[nodiscard]] bool is_idle() const { return under_way_ == 0; }
  [[nodiscard]] std::uint64_t writes() const { return writes_; }
  [[nodiscard]] const std::string& last_error() const { return last_error_; }

 private:
  void end(const client::Outcome& outcome, Instant began, Instant& newest_success);

  World& world_;
  Fabric& fabric_;
  Ledger& ledger_;
  Random random_;
  Process process_;
  SimLoop loop_;
  SimNetwork network_;
  client::AsyncClient client_;
  client::ExactlyOnce session_;
  std::size_t command_bytes_ = 0;  // at least
  std::uint64_t writes_ = 0;
  std::uint64_t under_way_ = 0;
  Instant written_;  // when the newest write began that has succeeded
  Instant read_;     // the same of reads
  std::string last_error_;
};

}  // namespace zraft::sim
