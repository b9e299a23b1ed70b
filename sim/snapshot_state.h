// SPDX-License-Identifier: Apache-2.0
//
// Computes a checksum of the state in a snapshot, for the invariant I14. The files themselves cannot be compared:
// members that have written snapshots at different entries share different parts (zraft/machines/files/part_files.h).
// So such a snapshot is restored, and written again without any shared part.
#pragma once

#include <cstdint>
#include <optional>

#include "sim/disk.h"
#include "zraft/base/result.h"
#include "zraft/storage/snapshot_format.h"

namespace zraft::sim {

// Returns a checksum of the state, or nothing if a fault has damaged the files. `log`: the id of the member's log.
// Errors: the files are intact, but the store refuses them.
[[nodiscard]] Result<std::optional<std::uint32_t>> checksum_of_state(const Disk& disk, raft::GroupId log,
                                                                     const storage::SnapshotManifest& manifest);

}  // namespace zraft::sim
