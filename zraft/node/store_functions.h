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
  std::uint16_t version = 0;  // the group's version from this entry on (docs/versions.md)
  // True for the first entry of a new leader, and for the empty entry that a leader adds for a member that has lost
  // entries.
  bool begins_term = false;
  raft::Term term = {};  // of the entry
};

class StoreFunctions {
 public:
  virtual ~StoreFunctions() = default;

  // Called at the start of every entry of the log, even if apply() and expire() are not called for it. For state
  // machines whose rules depend on the version of the group.
  virtual void begin_entry(const LogEntry& entry) { static_cast<void>(entry); }

  // Returns the lowest group version (docs/versions.md) at which all members apply this command in the same way. The
  // group refuses the command until it has that version. For state machines whose commands have changed. Must be
  // thread-safe, like admit().
  [[nodiscard]] virtual std::uint16_t version_needed(BytesView command) const {
    static_cast<void>(command);
    return 0;
  }

  // If may_block() is true, called after each batch of calls to apply(), expire() and query(), even after an error. It
  // runs on the same thread as the batch, so a machine can take a lock in the batch's first call and release it here.
  virtual void after_batch_of_calls() noexcept {}

  // Returns an object that tells which of the machine's tasks take long, and how much memory the machine uses. Null
  // means that no task takes long.
  [[nodiscard]] virtual LargeState* large_state() noexcept { return nullptr; }
  // Returns the DiskStateMachine that as_state_machine() has wrapped in this object, or null. A dynamic_cast would fail
  // in a program without RTTI.
  [[nodiscard]] virtual DiskStateMachine* disk_machine() noexcept { return nullptr; }
};

// A part (one file) of a snapshot that a state machine keeps open and reads while it runs. The part stays readable
// after its snapshot is removed. The functions block, and any thread may call them. zraft does not verify the data, so
// the state machine needs its own checksums.
class OpenPart {
 public:
  virtual ~OpenPart() = default;  // may block

  // Returns less than `length` only at the end of the file. Errors: io.
  [[nodiscard]] virtual Result<Bytes> read(std::uint64_t offset, std::size_t length) const = 0;
  // Hints that this range will be read soon, so that the disk can work on several reads at once.
  virtual void announce(std::uint64_t /*offset*/, std::size_t /*length*/) const {}
};

// The functions of a SnapshotWriter that only the built-in store needs.
class StoreWriting {
 public:
  virtual ~StoreWriting() = default;

  // open_part_later() passes the opened part to this callback once the snapshot is durable and verified. The callback
  // runs on the thread of the snapshot task. It is not called after an error, or if the part cannot be opened.
  using PartOpened = MoveOnlyFunction<void(std::shared_ptr<const OpenPart>)>;
  virtual void open_part_later(const std::string& /*part*/, PartOpened /*opened*/) {}
  // The free space on the disk, in bytes.
  [[nodiscard]] virtual std::uint64_t free_disk_space() { return UINT64_MAX; }
};

// The functions of a SnapshotReader that only the built-in store needs.
class StoreReading {
 public:
  virtual ~StoreReading() = default;

  // Opens a part so that it can still be read after restore() has returned. Errors: unsupported (use read()),
  // not_found, corrupt, io.
  virtual Result<std::shared_ptr<const OpenPart>> open_part(const std::string& /*part*/) {
    return fail(Code::unsupported, "this snapshot can be read only during the restoration");
  }
};

}  // namespace zraft::node
