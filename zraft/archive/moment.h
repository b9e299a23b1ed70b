// SPDX-License-Identifier: Apache-2.0
//
// Finds the history, the chain and the full backups that have the moment which a user asks for. Never takes another
// moment instead: each error says what the archive has.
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
// A date stands for the state after the last entry that a leader had received by then. A revision stands for the state
// after the entry that has made it.
using Moment = std::variant<Newest, Date, raft::Index, Revision>;

struct Wanted {
  std::string group;
  bool may_be_other = false;  // if the archive has no group of this name, and only one other, that one is meant
  std::optional<raft::GroupId> id = {};
  Moment moment = Newest{};
  std::function<std::string(Date)> text_of = utc_text_of;  // for messages
};

struct Found {
  Span chain;
  std::vector<Full> bases;             // from each of them the moment can be reached; the nearest one is the first
  Moment end;                          // not Newest
  raft::Index highest;                 // that any group with this name has had
  std::uint64_t highest_revision = 0;  // the same, or above
  std::vector<std::string> notes;
};

// Reads the start of the backup. Requires: it is of a store that counts its revisions. Errors: those of check_full().
[[nodiscard]] Result<std::uint64_t> revision_of(ObjectStore& store, const Full& full);

// Reads the start of some backups. Errors: not_found, conflict (the moment is in several histories), corrupt,
// bad_request, and those of the store.
[[nodiscard]] Result<Found> find_moment(ObjectStore& store, const Catalog& catalog, const Wanted& wanted);

}  // namespace zraft::archive
