// SPDX-License-Identifier: Apache-2.0
//
// Internal: the functions of StateMachine, SnapshotWriter and SnapshotReader (state_machine.h) that only the built-in
// store and the library for C need.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "zraft/base/bytes.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

class DiskStateMachine;
class LargeState;

// An entry of the log, with or without a command.
struct LogEntry {
  raft::Index index;          // of the entry
  ClusterTime time;           // as in Command
  std::uint16_t version = 0;  // of the group (docs/versions.md), from this entry on
  // The first entry of a new leader. Also set in the empty entry that it adds for a member that has lost entries.
  bool begins_term = false;
  raft::Term term = {};  // of the entry
};

class StoreFunctions {
 public:
  virtual ~StoreFunctions() = default;

  // Called at the start of every entry of the log, even if apply() and expire() are not called for it. For state
  // machines whose rules depend on the version of the group.
  virtual void begin_entry(const LogEntry& entry) { static_cast<void>(entry); }

  // The version of the group (docs/versions.md) that all members need to apply this command alike. Before the group has
  // it, the command is refused. For state machines whose commands have changed. Thread-safe like admit().
  [[nodiscard]] virtual std::uint16_t version_needed(BytesView command) const {
    static_cast<void>(command);
    return 0;
  }

  // If may_block(), this follows each batch of calls of apply(), expire() and query(), on their thread, also after an
  // error. A machine can take a lock at the first of them, and release it here.
  virtual void after_batch_of_calls() noexcept {}

  // Tells which of its tasks are long, and how much memory it uses. Null: none is long.
  [[nodiscard]] virtual LargeState* large_state() noexcept { return nullptr; }
  // For as_state_machine(): the machine that this one stands for. A cast would fail in a program without RTTI.
  [[nodiscard]] virtual DiskStateMachine* disk_machine() noexcept { return nullptr; }
};

// A part that a state machine reads while it runs. It stays readable when its snapshot is removed. Any thread may call
// the functions, which block. Nothing verifies the data, so the state machine needs its own checksums.
class OpenPart {
 public:
  virtual ~OpenPart() = default;  // may block

  // Returns less than `length` only at the end of the file. Errors: io.
  [[nodiscard]] virtual Result<Bytes> read(std::uint64_t offset, std::size_t length) const = 0;
  // Says that a read will follow, so that the disk can work on several at once.
  virtual void announce(std::uint64_t /*offset*/, std::size_t /*length*/) const {}
};

// The part of a SnapshotWriter for the built-in store.
class StoreWriting {
 public:
  virtual ~StoreWriting() = default;

  // Once the snapshot is durable and verified, `opened` gets this part, on the thread of the task. `opened` is not
  // called after an error, or if the part cannot be opened.
  using PartOpened = MoveOnlyFunction<void(std::shared_ptr<const OpenPart>)>;
  virtual void open_part_later(const std::string& /*part*/, PartOpened /*opened*/) {}
  // The free space on the disk, in bytes.
  [[nodiscard]] virtual std::uint64_t free_disk_space() { return UINT64_MAX; }
};

// The same of a SnapshotReader.
class StoreReading {
 public:
  virtual ~StoreReading() = default;

  // Opens a part for reading after the restoration. Errors: unsupported (use read()), not_found, corrupt, io.
  virtual Result<std::shared_ptr<const OpenPart>> open_part(const std::string& /*part*/) {
    return fail(Code::unsupported, "this snapshot can be read only during the restoration");
  }
};

}  // namespace zraft::node
