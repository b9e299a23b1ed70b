// SPDX-License-Identifier: Apache-2.0
//
// A client inside the process of a host, which uses a LocalMember (a handle). It opens a new handle after each start of
// the host, and does nothing while the host is down. It checks one invariant in addition to the Ledger's:
//   I89 the callbacks of a handle's proposals run in the order of the calls, except for a refusal with `busy`, and
//       for the errors of a caller that wants them at once
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "sim/caller.h"
#include "sim/sim_host.h"

namespace zraft::sim {

class LocalCaller final : public Caller {
 public:
  // If `mixes` is true, the writes get random options. A third of the writes on a leader are valid only in the current
  // term. A third of all writes use Errors::at_once, so their errors may overtake the results of earlier writes.
  // Requires: the host outlives this object.
  LocalCaller(World& world, Ledger& ledger, SimHost& host, std::string group, bool mixes)
      : Caller(world, ledger, host.id()), own_host_(host), group_(std::move(group)), mixes_(mixes) {}
  ~LocalCaller() override;
  LocalCaller(const LocalCaller&) = delete;
  LocalCaller& operator=(const LocalCaller&) = delete;
  LocalCaller(LocalCaller&&) = delete;
  LocalCaller& operator=(LocalCaller&&) = delete;

 private:
  void send_write(Duration timeout, std::optional<Duration> answer_limit) override;
  void send_read(Duration timeout) override;
  [[nodiscard]] std::shared_ptr<host::LocalMember::State> handle();  // returns null while the host is down

  SimHost& own_host_;
  const std::string group_;
  const bool mixes_;
  std::weak_ptr<host::LocalMember::State> handle_;
  std::size_t handle_number_ = 0;                        // identifies `handle_` in Ledger::add_write()
  std::shared_ptr<std::set<std::uint64_t>> unanswered_;  // the writes of `handle_` that have no outcome yet
};

}  // namespace zraft::sim
