// SPDX-License-Identifier: Apache-2.0
//
// Finds the history, the chain and the full backups from which a requested moment (a point in time) can be restored.
// Never substitutes another moment; instead, each error says what the archive has.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "zraft/archive/catalog.h"

namespace zraft::archive {

struct Newest {};
struct Revision {
  std::uint64_t value = 0;
};
// The state to restore. A date selects the state after the last entry that a leader had received by that date. A
// revision selects the state after the entry that created it.
using Moment = std::variant<Newest, Date, raft::Index, Revision>;

struct Wanted {
  std::string group;
  // If true, and the archive has no group named `group` but exactly one other group, that other group is used.
  bool may_be_other = false;
  std::optional<raft::GroupId> id = {};
  Moment moment = Newest{};
  std::function<std::string(Date)> text_of = utc_text_of;  // formats the dates in messages
};

struct Found {
  Span chain;
  std::vector<Full> bases;             // the backups from which the wanted state can be restored, newest first
  Moment end;                          // where to stop applying entries; never Newest
  raft::Index highest;                 // the highest archived index of any group with this name
  std::uint64_t highest_revision = 0;  // upper bound for the archived revisions of all groups with this name
  std::vector<std::string> notes;
};

// Returns the store's revision in a backup, of which it reads only the start. Requires: the store counts its revisions.
// Errors: those of check_full().
[[nodiscard]] Result<std::uint64_t> revision_of(ObjectStore& store, const Full& full);

// Finds the backups and the range of entries from which the state `wanted` can be restored. May read the start of some
// backups to learn their revisions. Errors: not_found, conflict (more than one History matches), corrupt, bad_request,
// and those of the store.
[[nodiscard]] Result<Found> find_moment(ObjectStore& store, const Catalog& catalog, const Wanted& wanted);

}  // namespace zraft::archive
