// SPDX-License-Identifier: Apache-2.0
//
// Decides which folders belong to members, and removes them. Each member has up to three, named after the id of its
// log: snapshots/<log>, machines/<log> and sessions/<log>. Other programs and operators may keep files beside them,
// even with names of 16 hex digits. So the id of a log shows which data directory has generated it:
//
//   bits 63 to 24   random
//   bits 23 to 0    a hash of these bits and of the id in zraft.id
//
// At startup, a folder is removed only if no catalogue entry names it, and if its name either has this hash or occurs
// in the write-ahead log. Ids from earlier releases are entirely random. No removal follows a symbolic link. The
// functions that take storage::Files block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/random.h"
#include "zraft/directories/catalogue.h"
#include "zraft/storage/file.h"

namespace zraft::directories {

// Returns an id for the log of a new member. No entry of `catalogue` has it.
[[nodiscard]] raft::GroupId draw_log(Random& random, std::uint64_t directory_id, const Catalogue& catalogue);
// Parses a folder name as a log id. Returns nullopt unless the name is exactly 16 lower-case hex digits.
[[nodiscard]] std::optional<raft::GroupId> log_named(const std::string& folder);

// Removes a member's files. The state machine's folder is removed with all its content. The snapshot folder and the
// session folder lose only zraft's files, and stay if they contain other files. Errors: io, busy.
[[nodiscard]] Result<> remove_member_files(storage::Files& data, storage::Files& snapshot_files, raft::GroupId log);

struct KnownLogs {
  std::uint64_t directory_id = 0;
  Catalogue listed;
  // The ids of logs that still have records in the write-ahead log, but are missing from `listed`.
  std::vector<raft::GroupId> ended;
};

// Removes staged snapshots, the unfinished snapshots of removed members, and the files of members that were destroyed
// or never fully created. Returns log lines about files that it could not remove, and about files of unknown owners,
// which it keeps.
// Requires: no member is being created.
[[nodiscard]] std::vector<std::string> remove_left_over(storage::Files& data, storage::Files& snapshot_files,
                                                        const KnownLogs& known);

// Returns the names in a directory, or an empty list if the directory does not exist.
[[nodiscard]] Result<std::vector<std::string>> names_if_there(storage::Files& files, const std::string& directory);

}  // namespace zraft::directories
