// SPDX-License-Identifier: Apache-2.0
//
// Seam: the durable log of one group, as its node uses it. The simulator uses the same implementation as a real host,
// storage/wal.
#pragma once

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/raft/output.h"

namespace zraft::node {

// When a write is complete. `durable`: it survives a power failure. `buffered`: the operating system has it. This is
// unsafe, and used only if log_sync_mode is leader_dirty or dirty. A write with a hard state is always durable.
enum class Durability : std::uint8_t { durable, buffered };

class GroupLog {
 public:
  virtual ~GroupLog() = default;

  // `done` runs on the loop, in the order of the writes, and never before this function returns. An error is final:
  // this write and all later ones fail, for every group of the log, and nothing more is acknowledged.
  virtual void write(raft::Write write, Durability durability, MoveOnlyFunction<void(Result<>)> done) = 0;

  // True if commands of this size may be written. On a nearly full disk, the remaining space is reserved for terms,
  // votes and the marks that free the log. A write that finds no space waits for it.
  [[nodiscard]] virtual bool has_room(std::size_t bytes) const = 0;
  // True if after so many bytes, there is still room for the commands that free the disk.
  [[nodiscard]] virtual bool has_room_to_grow(std::size_t bytes) const { return has_room(bytes); }
};

}  // namespace zraft::node
