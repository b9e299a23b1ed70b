// SPDX-License-Identifier: Apache-2.0
//
// Takes one moment of a group out of an archive: a full backup, and the entries from there to the moment. Both are
// verified and copied into temporary files, before any node hears of them. A damaged object is passed only if other
// objects have all that the moment needs of it. Blocks.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/archive/local_store.h"
#include "zraft/archive/moment.h"
#include "zraft/backup/restore_source.h"

namespace zraft::archive {

struct Extracted {
  Span group;  // the chain that has the moment
  Full base;
  raft::Position last;                 // the last entry of the state
  Date written;                        // when that entry was written; 0: unknown, because the full backup has it
  Date current_until;                  // for the newest state: the archive has all writes before this date
  raft::Index highest;                 // a new group that begins above it repeats no index and no revision
  std::uint64_t highest_revision = 0;  // see Found
  std::vector<std::string> notes;
  backup::RestoreSource source;       // with Purpose::new_group; its log still begins at `last`
  std::unique_ptr<LocalStore> store;  // with Purpose::local_store
};

enum class Purpose : std::uint8_t { new_group, local_store };

// Requires: `scratch` is an empty directory, and outlives the result. Errors: those of read_catalog(), find_moment()
// and LocalStore; corrupt, which names the object; conflict (the archive cannot tell the date of some entries).
[[nodiscard]] Result<Extracted> extract(ObjectStore& store, const Wanted& wanted, Purpose purpose,
                                        storage::Files& scratch);

// Returns the state of a new group, whose indexes, revisions and tokens are above all that the archive has seen.
[[nodiscard]] backup::RestoreSource source_of(const Extracted& extracted, Date now);

}  // namespace zraft::archive
