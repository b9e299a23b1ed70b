// SPDX-License-Identifier: Apache-2.0
//
// A group that was recovered from the data of one member gets a new id (directories/recover.h). Its membership
// remembers the former group, so that every later member can tell the members that were left out to stop. For that, a
// *mark*, an id derived from the former group's id, is added to the list of removed members. So the mark is replicated
// and stored in every version of a group, and lasts for `removed_max` further removals. Another mark in that list names
// the founder of a group.
#pragma once

#include <algorithm>
#include <cstdint>

#include "zraft/base/random.h"
#include "zraft/raft/membership.h"

namespace zraft::raft {

// Returns the pseudo member id that stands for the group `former`. A group that was recovered from `former` keeps this
// id in its list of removed members. The id is a hash, so that it does not collide with a real member id if a program
// gives small ids to both groups and members.
[[nodiscard]] inline NodeId mark_of(GroupId former) { return {Random(former.value).next() | 1}; }

[[nodiscard]] inline bool was_removed(const Membership& membership, NodeId id) {
  return std::ranges::find(membership.removed, id) != membership.removed.end();
}

// True if the group of this membership was recovered from the group `former`, directly or through several recoveries.
[[nodiscard]] inline bool continues(const Membership& membership, GroupId former) {
  return was_removed(membership, mark_of(former));
}

// Returns a pseudo member id to store in the list of removed members. It records that `founder` has started the group
// alone in `term`, while the other members had no log (replacement.cc).
[[nodiscard]] inline NodeId founder_mark(NodeId founder, Term term) {
  constexpr std::uint64_t tag = 0xf0'04'de;
  return {(tag << 40U) | (Random(Random(founder.value).next() ^ term.value).next() >> 24U)};
}
[[nodiscard]] inline bool is_founder_mark(NodeId id) { return id.value >> 40U == founder_mark({}, {}).value >> 40U; }

// Returns the member that has started the group alone in this term, or 0 if there is none.
[[nodiscard]] inline NodeId founder_in(const Membership& membership, Term term) {
  if (membership.removed.empty() || !is_founder_mark(membership.removed.front())) return {};
  const auto is_marked = [&](NodeId id) { return membership.removed.front() == founder_mark(id, term); };
  const auto founder = std::ranges::find_if(membership.voters, is_marked);
  return founder == membership.voters.end() ? NodeId{} : *founder;
}

// True if `self` must not campaign yet, because another member (the founder) has started the group alone in
// `last_term`, the term of the last entry of `self`. The log of `self` may then lack the founder's membership changes.
[[nodiscard]] inline bool waits_for_founder(const Membership& membership, NodeId self, Term last_term) {
  const NodeId founder = founder_in(membership, last_term);
  return founder != NodeId{} && founder != self;
}

}  // namespace zraft::raft
