// SPDX-License-Identifier: Apache-2.0
//
// Computes etcd's hash of keys and history from an imported store, for comparison with the hash of a running etcd. The
// hash is a CRC32C over the name of the bucket `key` and its items (database.h), up to a revision. Of the items up to
// the compacted revision, the hash includes only those that are still current at the hashed revision.
#pragma once

#include <cstdint>
#include <optional>

#include "zraft/etcd/files/database.h"

namespace zraft::etcd {

// Returns the hash that etcd would report for the contents of `store`, after a compaction at the revision `compacted`.
// The hash covers etcd's sub-revision numbers. For compacted changes, `store` lacks these numbers, so they are read
// from `database`.
// Requires: `store` is the result of `database.load()`, and compacted >= store.compacted(). Errors: those of the file.
[[nodiscard]] Result<std::uint32_t> etcd_hash_of(const machines::MemoryStore& store, const Database& database,
                                                 kv::Revision compacted);

// Compares the store with `answer`, the JSON of a member of etcd for GET /members/hashkv. Returns nothing if the answer
// is invalid, or is for another revision or an earlier compaction. Errors: those of the file.
[[nodiscard]] Result<std::optional<bool>> has_hash_of(const machines::MemoryStore& store, const Database& database,
                                                      BytesView answer);

}  // namespace zraft::etcd
