// SPDX-License-Identifier: Apache-2.0
//
// Checks whether the log of a host can be used. The start of the host, `zraft recover` and `zraft log verify` share
// these checks, so that all three accept the same logs. storage/recovery.h checks the bytes of the log. This file
// checks their meaning: the log must belong to the data directory and contain the groups of the catalogue.
#pragma once

#include <map>

#include "zraft/directories/catalogue.h"
#include "zraft/raft/core.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/recovery.h"

namespace zraft::directories {

struct NewestMembership {
  raft::Membership membership;
  raft::Index index;
};

// The identity of the log of a stopped host. Errors: not_found (no log there), corrupt (it belongs to other data), io.
[[nodiscard]] Result<storage::Identity> identity_of_log(storage::Files& data, storage::Files& log);

// The logs of the members that the catalogue lists, and that were not removed.
[[nodiscard]] storage::WillRun will_run_by(const Catalogue& catalogue);

// Errors: corrupt (the log does not contain this group).
[[nodiscard]] Result<> check_presence(const CatalogueEntry& entry,
                                      const std::map<raft::GroupId, raft::Recovered>& groups);

// Returns the newest membership in the log. It is empty for a member that has not received anything yet. Errors:
// corrupt (entries of another group, or no valid membership).
[[nodiscard]] Result<NewestMembership> check_entries(const CatalogueEntry& entry, const raft::Recovered& log);

}  // namespace zraft::directories
