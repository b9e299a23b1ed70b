// SPDX-License-Identifier: Apache-2.0
//
// A member that grants leases promises to elect no other leader for one election timeout. The promise must also hold
// after a restart with a shorter timeout. The file `lease` therefore stores the longest promise that may still bind the
// members of a shard: an i64 of nanoseconds, and its CRC32C. A shard that has never granted leases has no such file.
#pragma once

#include "zraft/base/time.h"
#include "zraft/storage/file.h"

namespace zraft::directories {

// Returns the longest lease that a member may have granted to a leader before the restart. During such a lease, the
// member must elect no other leader. Returns 0 if there is no file. Blocking. Errors: corrupt, io.
[[nodiscard]] Result<Duration> read_lease_file(storage::Files& files);
// Blocking. Errors: io, no_space.
[[nodiscard]] Result<> write_lease_file(storage::Files& files, Duration promise);

}  // namespace zraft::directories
