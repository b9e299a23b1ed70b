// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of a running etcd, without a lock. bbolt never changes a page that its newest transaction uses, but
// later transactions reuse the page, under write load within a fraction of a second. This affects the small buckets,
// the leases and the last pages of the keys, so those pages are read at once. The other pages of the keys stay valid
// until a compaction.
#pragma once

#include "zraft/etcd/files/database.h"

namespace zraft::etcd {

// Opens the database of a running etcd. This call and later reads have the errors of Database::open(). `corrupt` can
// also mean that etcd has compacted a large database during the read.
[[nodiscard]] Result<Database> open_live_database(Input file);

// Copies a file into memory. Used for the newest WAL segment, which a running etcd extends. Errors: those of the file.
[[nodiscard]] Result<Input> copy_in_memory(const Input& file);

}  // namespace zraft::etcd
