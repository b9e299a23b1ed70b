// SPDX-License-Identifier: Apache-2.0
//
// An extra interface of a state machine that runs on the event loop and keeps a large state, such as the backend
// `memory`. It lets the node move the few long tasks to the worker, so that heartbeats and votes never wait for them.
// It also lets the node decide when a snapshot is worth its cost.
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
  bool is_slow_to_copy = false;  // true if StateMachine::snapshot() takes long, and must run on the worker thread
  // The cost of a snapshot, as a number of bytes to write; nullopt if the cost is the snapshot's size.
  std::optional<std::uint64_t> snapshot_work;
  // The log size at which a snapshot should be taken to move large values from memory to the disk; nullopt if too few
  // values would move.
  std::optional<std::uint64_t> snapshot_after;
  // Roughly the disk space that the state needs; set only if a snapshot can free disk space.
  std::optional<std::uint64_t> stored_bytes;
  bool has_waste = false;  // the last snapshot has left wasted disk space for the next snapshot to free
  // The size of the values that are in no snapshot yet, as a percentage of the most that may pile up during one
  // snapshot. At 100, writes are considered to arrive faster than snapshots save them (SnapshotSaver::is_outrun).
  std::uint64_t unsaved_percent = 0;
  std::uint64_t unlogged_bytes = 0;  // the size of the values that are neither in a snapshot nor in the log
  // The size of the values that are in no snapshot yet, and that the state has copied instead of sharing a buffer.
  std::uint64_t copied_bytes = 0;
};

// A LongChanges function lists an entry's changes when they are too many to copy, as after a deletion of all keys. The
// function calls `show` for each change in order, stops at the first error, and stays valid after later entries are
// applied. `show` can call `event` to get the change's event; that call may read the disk.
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
  virtual void announce() const = 0;  // lets the disk start all reads at once, before run() waits for them
  [[nodiscard]] virtual Result<> run() = 0;
};

class LargeState {
 public:
  virtual ~LargeState() = default;

  // True if the command, the session expiry or the query may take more than a few milliseconds. Also true for a command
  // that may read the disk. The answer affects only scheduling, never a result.
  [[nodiscard]] virtual bool is_long_command(BytesView command) const = 0;
  [[nodiscard]] virtual bool is_long_expiry(SessionId session) const = 0;
  [[nodiscard]] virtual bool is_long_query(BytesView query) const = 0;
  // Returns a function that answers `query` later, from a copy of the current state. Returns null if the query cannot
  // run on a copy.
  [[nodiscard]] virtual FrozenQuery freeze(BytesView query) = 0;

  // Between begin_changes() and end_changes(), StateMachine::apply() and expire() may omit their changes if there are
  // many. end_changes() returns the omitted changes, or null if none were omitted.
  virtual void begin_changes() {}
  [[nodiscard]] virtual LongChanges end_changes() { return nullptr; }

  [[nodiscard]] virtual SnapshotNeeds needs() const = 0;
  // Returns the key-value store, if this state has one. It is for higher layers; node::Node does not use it.
  [[nodiscard]] virtual kv::Store* store() { return nullptr; }

  // --- for a state whose values may be on the disk ---

  // Between begin_trial() and end_trial(), StateMachine::query() does not read the disk. If end_trial() returns a
  // Fetch, the query's answer is invalid: run the Fetch, and pass it to the next begin_trial() for this query.
  virtual void begin_trial(std::shared_ptr<Fetch> /*fetched*/) {}  // NOLINT(performance-unnecessary-value-param)
  [[nodiscard]] virtual std::shared_ptr<Fetch> end_trial() { return nullptr; }

  // Frees everything that is no longer needed, and lets the next snapshot free as much disk space as possible. May take
  // long.
  virtual void tidy() {}
  // Frees the state before a restore, so that the memory need not hold two states. May take long.
  virtual void discard() {}

  // The next functions may be called at any time.

  // Returns an error if an earlier request has failed because of uncorrectable damage in a snapshot. The member then
  // stops, and repairs its snapshot.
  [[nodiscard]] virtual std::optional<Error> damage() const { return std::nullopt; }
  // Returns the parts of a snapshot in which a read has found damage that it could correct.
  [[nodiscard]] virtual std::vector<std::string> take_corrected_parts() { return {}; }
  // Returns a task to run on a worker, such as closing files, or null if there is none.
  [[nodiscard]] virtual MoveOnlyFunction<void()> take_chore() { return nullptr; }
  // True if the command adds data. False for commands that must be accepted even on a full disk, such as deletions.
  [[nodiscard]] virtual bool adds_data(BytesView /*command*/) const { return false; }
  // True if the command must be applied even after its caller has given up (Machine::outlives_deadline).
  [[nodiscard]] virtual bool outlives_deadline(BytesView /*command*/) const { return false; }
};

}  // namespace zraft::node
