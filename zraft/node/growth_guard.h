// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a leader takes commands that add data while its disk or its memory is short. Before it refuses them
// for good, it tries what may help: a snapshot, and then another leader.
//
// The rules depend on the size of a write, and a report has none. So shortage() applies them to the write that was
// refused last, until data is added again or that refusal is old. Otherwise it applies them to a small write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "zraft/node/condition.h"
#include "zraft/node/machine_runner.h"
#include "zraft/node/storage.h"
#include "zraft/raft/core.h"

namespace zraft::node {

// For how long a refused write stands for the writes of clients, if no later one succeeds.
constexpr Duration refusal_memory = Duration::seconds(120);
// A wait of this length is no longer part of normal operation.
constexpr Duration long_wait = Duration::seconds(5);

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
    std::function<void()> hand_over;   // to any other member
    std::function<void()> on_refused;  // for lack of disk space
  };

  explicit GrowthGuard(Member member) : member_(std::move(member)) {}

  // If this is false, call check() for each entry.
  [[nodiscard]] bool has_room_for(std::size_t bytes) const;
  // `bytes`: of this entry, and of those that are proposed with it. Errors: busy, no_space.
  [[nodiscard]] Result<> check(raft::EntryType type, BytesView data, BytesView command, std::size_t bytes);
  // False if the disk has no room for entries of this size, whatever they do. Also for a follower.
  [[nodiscard]] bool admit_to_log(std::size_t bytes);

  struct Shortage {
    Obstacle obstacle = Obstacle::none;  // disk_full, disk_nearly_full, backlog or none
    std::size_t bytes = 0;               // only writes of this size are refused; 0: small ones too
    Level disk = {};
    bool may_hand_over = false;  // no write was refused yet, and the next one would go on to another leader
  };
  // What this member refuses, or would refuse as the leader.
  [[nodiscard]] Shortage shortage() const;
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

  // The writes that were refused since data was last added.
  struct Refused {
    std::size_t bytes = 0;  // of the last one
    Instant since;
    Instant last;
  };

  [[nodiscard]] Obstacle obstacle_to_growth(std::size_t bytes) const;
  [[nodiscard]] std::size_t unsaved_bytes() const;
  [[nodiscard]] bool may_hand_over() const;
  void note_refusal(std::size_t bytes);
  [[nodiscard]] std::unexpected<Error> refuse();

  const Member member_;
  Refusals refusals_;
  std::optional<Refused> refused_;
  Instant next_handover_;  // at the earliest
  Duration pause_;         // after the last handover
};

}  // namespace zraft::node
