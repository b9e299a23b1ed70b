// SPDX-License-Identifier: Apache-2.0
//
// Decides whether a leader accepts commands that add data while it is short of disk space or memory. Before it refuses
// them with a final error, it tries what may help: a snapshot, and then a handover to another leader.
//
// The rules depend on the size of a write, but a status report concerns no particular write. So shortage() applies them
// to the write that was refused last, until data is added again or that refusal is old. Otherwise it applies them to a
// small write.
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

// How long shortage() remembers the size of a refused write, and reports the obstacle for writes of that size. A
// successful write clears the remembered size earlier.
constexpr Duration refusal_memory = Duration::seconds(120);
// If writes are refused or stay uncommitted for this long, that is no longer normal operation.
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
    std::function<void()> hand_over;   // hands the leadership to any other member
    std::function<void()> on_refused;  // called when a write is refused for lack of disk space
  };

  explicit GrowthGuard(Member member) : member_(std::move(member)) {}

  // A fast path: true if entries with this total size may all be appended. If false, call check() for each entry.
  [[nodiscard]] bool has_room_for(std::size_t bytes) const;
  // Checks whether the leader may append this entry. `bytes`: the size of this entry and of those that are proposed
  // with it. Errors: busy, no_space.
  [[nodiscard]] Result<> check(raft::EntryType type, BytesView data, BytesView command, std::size_t bytes);
  // Returns false if the disk has no space for entries of this size, even if they add no data. Followers call it too.
  [[nodiscard]] bool admit_to_log(std::size_t bytes);

  struct Shortage {
    Obstacle obstacle = Obstacle::none;  // disk_full, disk_nearly_full, backlog or none
    // The size of the refused write to which `obstacle` applies; 0 if `obstacle` applies even to small writes.
    std::size_t bytes = 0;
    Level disk = {};
    bool may_hand_over = false;  // true if no write was refused yet, and a refusal would hand over the leadership
  };
  // Returns which writes this member refuses, or would refuse as the leader, and why.
  [[nodiscard]] Shortage shortage() const;
  // Hands over the leadership, unless the last attempt is recent. The required pause between attempts grows each time,
  // because an election uses disk space too.
  void let_another_lead();

 private:
  // A series of refusals because the disk is nearly full.
  struct Refusals {
    Instant since;
    Instant last;
    raft::Index snapshot;            // the last index of the newest snapshot at the time `since`
    std::uint64_t stored_bytes = 0;  // the size of the state on disk at `since`
  };

  // Describes the writes that were refused since the last accepted write that added data.
  struct Refused {
    std::size_t bytes = 0;  // the size of the last refused write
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
  Instant next_handover_;  // the earliest time for the next handover
  Duration pause_;         // the pause after the last handover; doubles each time
};

}  // namespace zraft::node
