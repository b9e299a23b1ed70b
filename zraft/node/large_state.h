// SPDX-License-Identifier: Apache-2.0
//
// What a node asks a state machine that runs on the loop and keeps a large state, such as the backend
// `memory`. The answers let the node move the few long tasks to the worker, so that heartbeats and votes never wait for
// them, and let the host keep the state within the memory of all members.
//
// Each function takes microseconds, and is called while no other function of the state machine runs, unless it says
// otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/node/state_machine.h"

namespace zraft::node {

struct StateUsage {
  std::uint64_t data_bytes = 0;
  std::uint64_t history_bytes = 0;
  std::uint64_t memory_bytes = 0;               // the part of both that is always in memory
  std::uint64_t held_bytes = 0;                 // what that takes at this member, with what it has not freed yet
  std::uint64_t deletion_bytes = 0;             // what a deletion of all keys would add to that
  bool has_chosen_quota = false;                // its data may take twice the memory of the default quota
  std::uint64_t counted_bytes = 0;              // the bytes that the quota limits
  std::uint64_t quota_bytes = 0;                // 0: none
  std::optional<std::uint64_t> default_quota;   // empty: the group has no settings yet
  bool is_slow_to_copy = false;                 // snapshot() takes long
  std::optional<std::uint64_t> snapshot_work;   // a snapshot costs as much as writing this many bytes; empty: its size
  std::optional<std::uint64_t> revision;        // set if the store counts revisions instead of using log indexes
  std::optional<ClusterTime> upkeep_at;         // from this time on, applying a command would free memory
  std::optional<ClusterTime> lease_due;         // before this time, no lease is overdue
  std::optional<std::uint64_t> snapshot_after;  // with this much log, a snapshot would move enough values to the disk
  std::optional<std::uint64_t> stored_bytes;    // set if a snapshot frees the disk: about the size that it needs
  bool has_waste = false;                       // the last snapshot has left some of that work to the next one
  std::uint64_t unsaved_percent = 0;            // of the values that may arrive while a snapshot is written
  std::uint64_t unlogged_bytes = 0;             // of those values, the ones that are not in the log
  std::uint64_t copied_bytes = 0;               // and the ones that have memory of their own
  std::uint64_t keys = 0;
  std::uint64_t puts = 0;  // keys put since this process started or restored the state
  std::uint64_t deletions = 0;
  bool has_revisions = false;  // the state understands kv/revisions.h, and signed messages (kv/accounts.h)
  bool has_history = false;
  bool has_alarm = false;
  std::uint64_t account_changes = 0;  // 0: authentication is off
};

// The changes of an entry that are too large to copy, such as those of a deletion of all keys. Calls `show` for each,
// in order, also after later entries. `event` may read the disk; see LargeState::failure().
using ShowChange = std::function<void(BytesView key, const std::function<Bytes()>& event)>;
using LongChanges = std::function<void(const ShowChange& show)>;

// Answers a query from a copy of the state, on any thread, while the state machine goes on.
using FrozenQuery = MoveOnlyFunction<Result<Queried>()>;

// The values that a query needs from the disk. announce() and run() block, and may run on any thread.
class Fetch {
 public:
  virtual ~Fetch() = default;

  [[nodiscard]] virtual std::uint64_t bytes() const = 0;
  [[nodiscard]] virtual std::size_t values() const = 0;
  virtual void announce() const = 0;  // see OpenPart
  virtual void run() = 0;             // an error becomes LargeState::failure()
};

class LargeState {
 public:
  virtual ~LargeState() = default;

  // True if the task may take more than a few milliseconds, or if the command may read the disk. The answer affects
  // scheduling, never a result.
  [[nodiscard]] virtual bool is_long_command(BytesView command) const = 0;
  [[nodiscard]] virtual bool is_long_expiry(SessionId session) const = 0;
  [[nodiscard]] virtual bool is_long_query(BytesView query) const = 0;
  // Returns null if the query cannot run on a copy of the state.
  [[nodiscard]] virtual FrozenQuery freeze(BytesView query) = 0;

  // Between these calls, StateMachine::apply() and expire() may return no changes although there are many.
  // end_changes() then returns them, and otherwise null.
  virtual void begin_changes() {}
  [[nodiscard]] virtual LongChanges end_changes() { return nullptr; }

  [[nodiscard]] virtual StateUsage usage() const = 0;
  // The leader answers the entries from `first` on, or the next queries, at `now`. Clients count a time to live from
  // its answer.
  virtual void on_answered(raft::Index first, ClusterTime now) = 0;
  // Returns commands for some of the leases that are overdue at `now`, if no time to live began before `since`. Each
  // ends its lease, unless that is renewed first. May postpone StateUsage::lease_due. Requires: `since` never falls.
  [[nodiscard]] virtual std::vector<Bytes> ends_of_leases(ClusterTime now, ClusterTime since) = 0;

  // --- for a state whose values may be on the disk ---

  // Between these calls, StateMachine::query() does not read the disk. If end_trial() returns a Fetch, the answer is
  // void: run the fetch, and pass it to the next trial of this query.
  virtual void begin_trial(std::shared_ptr<Fetch> /*fetched*/) {}  // NOLINT(performance-unnecessary-value-param)
  [[nodiscard]] virtual std::shared_ptr<Fetch> end_trial() { return nullptr; }

  // Frees all that is no longer needed, and lets the next snapshot free the disk as far as possible. May take long.
  virtual void tidy() {}
  // Frees the state before a restore, so that the memory need not hold two. May take long.
  virtual void discard() {}

  // The next four functions may be called at any time. A failure is a read of the disk that went wrong. Answers that
  // ended after it are void, and the member cannot continue.
  [[nodiscard]] virtual std::optional<Error> failure() const { return std::nullopt; }
  // Returns the parts of a snapshot that were damaged where the state has read them, if it could correct that.
  [[nodiscard]] virtual std::vector<std::string> take_corrected_parts() { return {}; }
  // Returns a task for a worker, such as closing files. Null: there is none.
  [[nodiscard]] virtual MoveOnlyFunction<void()> take_chore() { return nullptr; }
  // False for commands that a full disk must still take, such as deletions.
  [[nodiscard]] virtual bool adds_data(BytesView /*command*/) const { return false; }
  [[nodiscard]] virtual bool renews_leases(BytesView /*command*/) const { return false; }
};

}  // namespace zraft::node
