// SPDX-License-Identifier: Apache-2.0
//
// Extracts the state of a group at one moment from an archive: a full backup, and the entries from there up to the
// moment. Both are verified and copied into temporary files before any node is contacted. A damaged object is skipped
// only if other objects contain everything that is needed from it. Blocks.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "zraft/archive/local_store.h"
#include "zraft/archive/moment.h"
#include "zraft/backup/restore_source.h"

namespace zraft::archive {

struct Extracted {
  Span group;  // the gapless range of archived entries that contains the extracted state
  Full base;
  raft::Position last;  // the last entry of the state
  Date written;         // when the entry `last` was written; 0 (unknown) if it is part of the full backup
  Date current_until;   // set only for the newest state: the archive has all writes before this date
  // A new group whose log begins above this index repeats no archived index or revision.
  raft::Index highest;
  std::uint64_t highest_revision = 0;  // upper bound for the archived revisions of all groups with this name
  std::vector<std::string> notes;
  // The state for a new group; set only for Purpose::new_group. Its index is still `last.index`. Use source_of() to get
  // the state with the higher index at which the new group begins.
  backup::RestoreSource source;
  std::unique_ptr<LocalStore> store;  // set for Purpose::local_store
};

enum class Purpose : std::uint8_t { new_group, local_store };

// Requires: `scratch` is an empty directory, and outlives the result. Errors: those of read_catalog(), find_moment()
// and LocalStore; corrupt, which names the object; conflict (the archive cannot tell the date of some entries).
[[nodiscard]] Result<Extracted> extract(ObjectStore& store, const Wanted& wanted, Purpose purpose,
                                        storage::Files& scratch);

// Returns the state of a new group, whose indexes, revisions and tokens are above all that the archive has seen.
[[nodiscard]] backup::RestoreSource source_of(const Extracted& extracted, Date now);

}  // namespace zraft::archive
