// SPDX-License-Identifier: Apache-2.0
//
// What a node asks a state machine that runs on the loop and keeps a large state, such as the backend
// `memory`. The answers let the node move the few long tasks to the worker, so that heartbeats and votes never wait for
// them, and tell when a snapshot is worth its work.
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

namespace zraft::kv {
class Store;
}

namespace zraft::node {

struct SnapshotNeeds {
  bool is_slow_to_copy = false;                 // snapshot() takes long
  std::optional<std::uint64_t> snapshot_work;   // a snapshot costs as much as writing this many bytes; empty: its size
  std::optional<std::uint64_t> snapshot_after;  // with this much log, a snapshot would move enough values to the disk
  std::optional<std::uint64_t> stored_bytes;    // set if a snapshot frees the disk: about the size that it needs
  bool has_waste = false;                       // the last snapshot has left some of that work to the next one
  std::uint64_t unsaved_percent = 0;            // of the values that may arrive while a snapshot is written
  std::uint64_t unlogged_bytes = 0;             // of those values, the ones that are not in the log
  std::uint64_t copied_bytes = 0;               // and the ones that have memory of their own
};

// The changes of an entry that are too large to copy, such as those of a deletion of all keys. Calls `show` for each,
// in order, also after later entries, and ends with its first error. `event` may read the disk.
using ShowChange = std::function<Result<>(BytesView key, const std::function<Result<Bytes>()>& event)>;
using LongChanges = std::function<Result<>(const ShowChange& show)>;

// Answers a query from a copy of the state, on any thread, while the state machine goes on.
using FrozenQuery = MoveOnlyFunction<Result<Queried>()>;

// The values that a query needs from the disk. announce() and run() block, and may run on any thread.
class Fetch {
 public:
  virtual ~Fetch() = default;

  [[nodiscard]] virtual std::uint64_t bytes() const = 0;
  [[nodiscard]] virtual std::size_t values() const = 0;
  virtual void announce() const = 0;  // see OpenPart
  [[nodiscard]] virtual Result<> run() = 0;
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

  [[nodiscard]] virtual SnapshotNeeds needs() const = 0;
  // For the host. The node knows nothing about it.
  [[nodiscard]] virtual kv::Store* store() { return nullptr; }

  // --- for a state whose values may be on the disk ---

  // Between these calls, StateMachine::query() does not read the disk. If end_trial() returns a Fetch, the answer is
  // void: run the fetch, and pass it to the next trial of this query.
  virtual void begin_trial(std::shared_ptr<Fetch> /*fetched*/) {}  // NOLINT(performance-unnecessary-value-param)
  [[nodiscard]] virtual std::shared_ptr<Fetch> end_trial() { return nullptr; }

  // Frees all that is no longer needed, and lets the next snapshot free the disk as far as possible. May take long.
  virtual void tidy() {}
  // Frees the state before a restore, so that the memory need not hold two. May take long.
  virtual void discard() {}

  // The next functions may be called at any time.

  // Set once a read has found a snapshot damaged beyond correction. The request has got an error; this tells the member
  // to stop, so that it repairs its snapshot.
  [[nodiscard]] virtual std::optional<Error> damage() const { return std::nullopt; }
  // Returns the parts of a snapshot that were damaged where the state has read them, if it could correct that.
  [[nodiscard]] virtual std::vector<std::string> take_corrected_parts() { return {}; }
  // Returns a task for a worker, such as closing files. Null: there is none.
  [[nodiscard]] virtual MoveOnlyFunction<void()> take_chore() { return nullptr; }
  // False for commands that a full disk must still take, such as deletions.
  [[nodiscard]] virtual bool adds_data(BytesView /*command*/) const { return false; }
  // See Machine::outlives_deadline().
  [[nodiscard]] virtual bool outlives_deadline(BytesView /*command*/) const { return false; }
};

}  // namespace zraft::node
