// SPDX-License-Identifier: Apache-2.0
//
// Decides which folders belong to members, and removes them. Each member has up to three, named after the id of its
// log: snapshots/<log>, machines/<log> and sessions/<log>. Other programs and operators may keep files beside them,
// even with names of 16 hex digits. So the id of a log shows which data directory has drawn it:
//
//   bits 63 to 24   random
//   bits 23 to 0    a hash of these bits and of the id in zraft.id
//
// A start removes a folder only if no catalogue entry names it, and if either this hash or the log knows its name. The
// ids of earlier releases are all random. No removal follows a symbolic link. The functions that take files block.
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
// Returns nothing unless the name has exactly 16 hex digits, in lower case.
[[nodiscard]] std::optional<raft::GroupId> log_named(const std::string& folder);

// Removes the folder of the state machine with all its content, and zraft's files in the two other folders. One of
// those stays if it contains anything else. Errors: io, busy.
[[nodiscard]] Result<> remove_member_files(storage::Files& data, storage::Files& snapshot_files, raft::GroupId log);

struct KnownLogs {
  std::uint64_t directory_id = 0;
  Catalogue listed;
  std::vector<raft::GroupId> ended;  // the write-ahead log has them, but the catalogue does not
};

// Removes the files of members that were destroyed or never completed, staged snapshots, and the unfinished snapshots
// of removed members. Returns lines for the log about what it could not remove, or has left because it is not sure.
// Requires: no member is being created.
[[nodiscard]] std::vector<std::string> remove_left_over(storage::Files& data, storage::Files& snapshot_files,
                                                        const KnownLogs& known);

// The names in a directory; none if it does not exist.
[[nodiscard]] Result<std::vector<std::string>> names_if_there(storage::Files& files, const std::string& directory);

}  // namespace zraft::directories
