// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes the mark: the file `machine` beside the snapshots of a member with a DiskStateMachine. Such a member
// may have no snapshot, so the mark says whether the machine's directory can be used instead of one. The file has one
// line: "whole" or "restoring". All functions block.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/raft/numbers.h"
#include "zraft/storage/file.h"

namespace zraft::snapshots {

// The directory in which state machines store their files. Each member has a subdirectory, named after its log id.
constexpr const char* machines_directory = "machines";
[[nodiscard]] std::string machine_directory_of(raft::GroupId log);

enum class MachineMark : std::uint8_t {
  none,       // the member has no DiskStateMachine, or the machine's stored state is lost
  whole,      // the machine's stored state is complete, and the log continues from it
  restoring,  // a restore has begun, and may have replaced a part of the state
};

// True if `name` is the file that holds the MachineMark, the file that holds the session journal's checksum
// (write_noted_journal()), or a temporary file for either.
[[nodiscard]] bool is_name_of_mark(const std::string& name);

// `files` is the file system that holds the snapshots. A damaged mark counts as `restoring`. Errors: io.
[[nodiscard]] Result<MachineMark> read_machine_mark(storage::Files& files, raft::GroupId log);
// The mark is durable when this returns. Errors: io, no_space.
[[nodiscard]] Result<> write_machine_mark(storage::Files& files, raft::GroupId log, MachineMark mark);

}  // namespace zraft::snapshots
