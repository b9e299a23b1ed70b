// SPDX-License-Identifier: Apache-2.0
//
// Checks that the directories of a shard belong together. Data, log and snapshots may be on different disks. A disk
// that is not mounted looks like an empty directory, and a missing catalogue must not be taken for "no groups". So all
// three directories contain the same random id. The host refuses to start if one of them is missing or belongs to
// another host.
//
//   catalogue, empty --> data/zraft.id --> snapshots/zraft.id --> log/zraft.id, by storage::Wal --> the first group
//
// Each step is durable before the next one begins. A crash in between leaves no group, and the next start continues.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/directories/catalogue.h"
#include "zraft/storage/file.h"

namespace zraft::directories {

// Locked as long as a process uses the data directory.
inline constexpr const char* lock_path = "lock";

struct Places {
  storage::Files& data;
  storage::Files& log;        // may be the same
  storage::Files& snapshots;  // may be the same
};

struct Claimed {
  std::uint64_t id = 0;  // for the log, if it does not exist yet
  Catalogue catalogue;
};

// Reads the catalogue. For a new shard, creates everything except the log. `new_id`: a random id for a new shard.
// Blocking. Errors that leave everything unchanged: corrupt (a directory is missing, damaged, or belongs to other
// data), conflict (a new shard would overwrite a file of somebody else), wrong_owner, unsupported. Other errors: io,
// no_space.
[[nodiscard]] Result<Claimed> claim(const Places& places, const std::string& owner, std::uint64_t new_id);
// Only reads, and fails where claim() would before it writes.
[[nodiscard]] Result<> check_claim(const Places& places, const std::string& owner);

}  // namespace zraft::directories
