// SPDX-License-Identifier: Apache-2.0
//
// A group that was recovered from one copy gets a new id (directories/recover.h). Its membership remembers the former
// group, so that every later member can tell the members that were left out to stop. The mark of the former group
// stands among the removed members. So it is replicated and stored in every version of a group, and lasts for
// `removed_max` further removals.
#pragma once

#include <algorithm>

#include "zraft/base/random.h"
#include "zraft/raft/membership.h"

namespace zraft::raft {

// The id is scrambled, because programs may give both groups and members small ids.
[[nodiscard]] inline NodeId mark_of(GroupId former) { return {Random(former.value).next() | 1}; }

[[nodiscard]] inline bool was_removed(const Membership& membership, NodeId id) {
  return std::ranges::find(membership.removed, id) != membership.removed.end();
}

// True if the group of this membership has taken the place of `former`, directly or after further recoveries.
[[nodiscard]] inline bool continues(const Membership& membership, GroupId former) {
  return was_removed(membership, mark_of(former));
}

}  // namespace zraft::raft
