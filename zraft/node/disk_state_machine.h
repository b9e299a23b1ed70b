// SPDX-License-Identifier: Apache-2.0
//
// The interface of a replicated state machine that keeps its state on disk, such as a database. The functions that
// keep data safe are pure virtual, and zraft checks what the machine stores for it. docs/disk_state_machine.md is the
// guide.
//
//   open, bookmark, then any of:   apply or expire ... commit   |   query   |   sync   |   snapshot   |   restore
//
// Only one function runs at a time, off the loop, and not always on the same thread; admit() may run beside them. Like
// a StateMachine, the machine must be deterministic. An error or an exception of any function but admit(), query() and
// snapshot() stops this member, as Applied::failure does.
#pragma once

#include "zraft/node/state_machine.h"

namespace zraft::node {

class DiskStateMachine {
 public:
  virtual ~DiskStateMachine() = default;  // discards what was not committed

  // Opens the state, or creates an empty one. Called first, and once for each instance. `place.directory` exists. zraft
  // closes a new state and opens it again, to check that its bookmark was stored.
  virtual Result<> open(const MachinePlace& place) = 0;

  // Reads the bookmark that is stored with the state. Empty: the state is new.
  virtual Result<Bytes> bookmark() = 0;

  // Applies a command of a batch. Later commands of the batch see its effects. A crash before commit() loses them.
  virtual Applied apply(const Command& command) = 0;

  // A session has ended: removes the data that belongs to it (Command::is_ephemeral). It is part of a batch, like a
  // command. A machine without such data returns {}.
  virtual Applied expire(raft::Index index, SessionId session) = 0;

  // Ends a batch, which may have no commands. Stores its effects and `bookmark` atomically: after a crash or a power
  // failure, the state is that after one of the commits, with the bookmark of that commit. No sync is needed, because
  // zraft applies lost batches again. The bookmark is binary, and has the position in the log and what has lately
  // changed of the sessions.
  virtual Result<> commit(BytesView bookmark) = 0;

  // Makes all commits durable. Then zraft drops the log that they cover.
  virtual Result<> sync() = 0;

  // Reads the state after the last commit, without changing it. Errors: bad_request (an invalid query).
  [[nodiscard]] virtual Result<Queried> query(BytesView query) const = 0;

  // Captures the state after the last commit, with its bookmark, and returns a task that writes it. Further batches are
  // applied while the task runs on another thread, and must not reach the snapshot. Called only if another member, a
  // backup or an operator needs a snapshot. After an error, it is retried later. The machine outlives the task, also
  // if its member is destroyed.
  virtual Result<SnapshotTask> snapshot() = 0;

  // Replaces the whole state, with its bookmark, by that of a snapshot. It need not be atomic or durable: after a
  // crash, zraft calls open(), which must then succeed, and restores the snapshot again.
  virtual Result<> restore(SnapshotReader& reader) = 0;

  // --- optional ---

  // See StateMachine for all three.
  [[nodiscard]] virtual Result<> admit(BytesView /*command*/) const { return {}; }
  [[nodiscard]] virtual KeyFinder key_finder() const noexcept { return {}; }
  // Also called within a batch. It then includes the commands that are not committed yet.
  [[nodiscard]] virtual std::uint64_t state_digest() const { return 0; }
};

// For host::Factory: lets a DiskStateMachine take the place of a StateMachine. Null stays null.
[[nodiscard]] std::unique_ptr<StateMachine> as_state_machine(std::unique_ptr<DiskStateMachine> machine);

}  // namespace zraft::node
