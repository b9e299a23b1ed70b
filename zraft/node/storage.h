// SPDX-License-Identifier: Apache-2.0
//
// Seam: the durable log of one group, as its node uses it. The simulator uses the same implementation as a real host,
// storage/wal.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/node/condition.h"
#include "zraft/raft/output.h"

namespace zraft::node {

// When a write is complete. `durable`: it survives a power failure. `buffered`: the operating system has it. This is
// unsafe, and used only if log_sync_mode is leader_dirty or dirty. A write with a hard state is always durable.
enum class Durability : std::uint8_t { durable, buffered };

// Reads the entries that a member has dropped, as far as the disk still has them, for one other member. Used by one
// thread at a time, off the loop.
class OldLogReader {
 public:
  virtual ~OldLogReader() = default;

  struct Wanted {
    raft::Position bound;  // see raft::ReadOldLog
    raft::Position base;   // of the log; it is committed, and after the bound
    std::size_t message_bytes = 0;
    std::uint64_t state_bytes = 0;  // what a snapshot would cost instead
  };
  struct Found {
    raft::Position previous;
    std::vector<raft::Record> entries;
  };
  // Blocks for a limited time: if it returns nothing, call it again. Errors: not_found (the entries are gone),
  // too_large (a snapshot is cheaper), corrupt, io.
  [[nodiscard]] virtual Result<std::optional<Found>> read(const Wanted& wanted) = 0;
};

class GroupLog {
 public:
  virtual ~GroupLog() = default;

  // `done` runs on the loop, in the order of the writes, and never before this function returns. An error is final:
  // this write and all later ones fail, for every group of the log, and nothing more is acknowledged.
  virtual void write(raft::Write write, Durability durability, MoveOnlyFunction<void(Result<>)> done) = 0;

  // True if commands of this size may be written. On a nearly full disk, the remaining space is reserved for terms,
  // votes and the marks that free the log. A write that finds no space waits for it.
  [[nodiscard]] virtual bool has_room(std::size_t bytes) const = 0;
  // The same for commands that may use half of that reserve (raft::Core::count_exempt).
  [[nodiscard]] virtual bool has_room_in_reserve(std::size_t bytes) const { return has_room(bytes); }
  // True if after so many bytes, there is still room for the commands that free the disk.
  [[nodiscard]] virtual bool has_room_to_grow(std::size_t bytes) const { return has_room(bytes); }
  // The disk at its last measurement. has_room_to_grow() is false for more bytes than are left.
  [[nodiscard]] virtual Level disk() const { return {}; }

  // True if old entries are worth keeping and reading, rather than sending a state of this size.
  [[nodiscard]] virtual bool is_cheaper_than(std::uint64_t /*state_bytes*/) const { return false; }
  // Requires: is_cheaper_than() has returned true.
  [[nodiscard]] virtual std::unique_ptr<OldLogReader> open_old_log() { return nullptr; }
};

}  // namespace zraft::node
