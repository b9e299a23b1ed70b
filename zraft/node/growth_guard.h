// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a leader takes commands that add data while its disk or its memory is short. Before it refuses them
// for good, it tries what may help: a snapshot, and then another leader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "zraft/node/machine_runner.h"
#include "zraft/node/storage.h"
#include "zraft/raft/core.h"

namespace zraft::node {

class GrowthGuard {
 public:
  // The referenced objects outlive the guard.
  struct Member {
    const Loop& loop;
    const raft::Core& core;
    MachineRunner& runner;
    GroupLog& log;
    Snapshots& snapshots;
    std::function<bool()> is_short_of_memory;
    std::function<void()> hand_over;  // to any other member
  };

  explicit GrowthGuard(Member member) : member_(std::move(member)) {}

  [[nodiscard]] bool has_room_for(std::size_t bytes) const;
  // `bytes`: of this entry, and of those that are proposed with it. Errors: busy, no_space.
  [[nodiscard]] Result<> check(raft::EntryType type, BytesView data, BytesView command, std::size_t bytes);
  // Hands over, unless it has just tried that. The pause grows with each attempt, because an election uses space too.
  void let_another_lead();

 private:
  // A series of refusals because the disk is nearly full.
  struct Refusals {
    Instant since;
    Instant last;
    raft::Index snapshot;            // the newest one at `since`
    std::uint64_t stored_bytes = 0;  // of the state at `since`
  };

  [[nodiscard]] bool may_grow(std::size_t bytes) const;
  [[nodiscard]] std::unexpected<Error> refuse();

  const Member member_;
  Refusals refusals_;
  Instant next_handover_;  // at the earliest
  Duration pause_;         // after the last handover
};

}  // namespace zraft::node
