// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of an etcd that runs, without a lock. bbolt never changes a page that its newest transaction uses,
// but later ones reuse it. Under writes that takes a fraction of a second. It hits the small buckets, the leases and
// the last pages of the keys; the other pages of the keys last until a compaction. So what may change is read at once.
#pragma once

#include "zraft/etcd/files/database.h"

namespace zraft::etcd {

// Errors, also of later reads: as Database::open(). `corrupt` may mean that etcd has compacted a large database.
[[nodiscard]] Result<Database> open_live_database(Input file);

// For the newest segment of the WAL, which grows. Errors: those of the file.
[[nodiscard]] Result<Input> copy_in_memory(const Input& file);

}  // namespace zraft::etcd
