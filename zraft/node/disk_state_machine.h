// SPDX-License-Identifier: Apache-2.0
//
// The interface of a replicated state machine that keeps its state on disk, such as a database. The functions that keep
// data safe are pure virtual. With its state, the machine stores a bookmark: bytes in which zraft records how far the
// log is applied. zraft checks the stored bookmark. docs/disk_state_machine.md is the guide.
//
//   open, bookmark, then any of:   apply or expire ... commit   |   query   |   sync   |   snapshot   |   restore
//
// Only one function runs at a time, except that admit() may run concurrently with the others. The calls run outside the
// event loop, and not always on the same thread. Like a StateMachine, the machine must be deterministic. If any
// function other than admit(), query() and snapshot() fails or throws, this member stops, as with Applied::failure.
//
// On one node, the destructor of an instance returns before the next instance for the same group name is created. It
// runs on a worker thread, after the last snapshot task, so it may take long. While the node stops, it may run on any
// thread.
#pragma once

#include "zraft/node/state_machine.h"

namespace zraft::node {

class DiskStateMachine {
 public:
  virtual ~DiskStateMachine() = default;  // discards what was not committed

  // Opens the state in `place.directory`, which exists, or creates an empty state. Called first, and once for each
  // instance. zraft closes and reopens a new state, to check that its bookmark was stored. When zraft deletes the
  // member, it deletes the directory without following symbolic links. A recovery moves the directory, so links within
  // it must be relative. `zraft recover` cannot read your files, and assumes that they are intact.
  virtual Result<> open(const MachinePlace& place) = 0;

  // Reads the bookmark that is stored with the state. Empty: the state is new.
  virtual Result<Bytes> bookmark() = 0;

  // Applies a command of a batch. Later commands of the batch see its effects. A crash before commit() loses them.
  virtual Applied apply(const Command& command) = 0;

  // Called when a session has ended. Removes the data that belongs to the session (Command::is_ephemeral). The call is
  // part of a batch, like a command. A machine without such data returns {}.
  virtual Applied expire(raft::Index index, SessionId session) = 0;

  // Ends a batch, which may have no commands. Stores the batch's effects and `bookmark` atomically: after a crash or a
  // power failure, the state and the bookmark must both come from the same commit. No sync is needed, because zraft
  // applies lost batches again. The bookmark is binary. It contains the position in the log and the recent changes to
  // the sessions.
  virtual Result<> commit(BytesView bookmark) = 0;

  // Makes all commits durable. Then zraft drops the log that they cover.
  virtual Result<> sync() = 0;

  // Reads the state after the last commit, without changing it. Errors: bad_request (an invalid query).
  [[nodiscard]] virtual Result<Queried> query(BytesView query) const = 0;

  // Captures the state after the last commit, with its bookmark, and returns a task that writes the snapshot. The task
  // runs on another thread while further batches are applied; their effects must not appear in the snapshot. Called
  // only when a snapshot is needed, for example by another member, a backup or an operator. After an error, zraft calls
  // it again later. The machine outlives the task, even if its member is destroyed.
  virtual Result<SnapshotTask> snapshot() = 0;

  // Replaces the whole state and its bookmark with the contents of a snapshot. The replacement need not be atomic or
  // durable. After a crash, zraft calls open(), which must succeed, and then restores the snapshot again.
  virtual Result<> restore(SnapshotReader& reader) = 0;

  // --- optional ---

  // StateMachine describes the next three functions.
  [[nodiscard]] virtual Result<> admit(BytesView /*command*/) const { return {}; }
  [[nodiscard]] virtual KeyFinder key_finder() const noexcept { return {}; }
  // state_digest() is also called within a batch. The digest must then include the commands applied since commit().
  [[nodiscard]] virtual std::uint64_t state_digest() const { return 0; }
};

// Wraps a DiskStateMachine as a StateMachine, for host::Factory. Returns null if `machine` is null.
[[nodiscard]] std::unique_ptr<StateMachine> as_state_machine(std::unique_ptr<DiskStateMachine> machine);

}  // namespace zraft::node
