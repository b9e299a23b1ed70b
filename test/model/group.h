// SPDX-License-Identifier: Apache-2.0
//
// The state of a group without its network, the actions that it allows, and the safety invariants:
// - a term has at most one leader
// - all members commit the same entries
// - a leader has all entries that were committed in its term or before
// - the last committed entry is on the disks of a majority. A member that knows that it has lost data counts towards
//   that majority, because it elects nobody
// - a read sees everything that was committed when it began
// - a change of members completes only in a membership at least as new as the one that was committed when it began
// - while a leader has a lease, no later term has a leader
// member.cc and the core itself (raft/invariants.cc) check further invariants, and liveness.h checks progress.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "test/model/steps.h"

namespace zraft::model {

using Members = std::array<Id, members_max>;
using Set = std::uint8_t;  // a set of members, with one bit for each

[[nodiscard]] constexpr Set only(std::size_t member) { return static_cast<Set>(1U << member); }
[[nodiscard]] constexpr bool has(Set set, std::size_t member) { return (set & only(member)) != 0; }

struct Group {
  Members members{};
  std::array<std::uint16_t, terms_max + 1> votes{};  // by term, each member's vote in three bits; see note_vote()
  std::uint16_t chosen = 0;                          // the last requested memberships; see note_change()
  Budget left{};
  Set stopped = 0;  // members that are stopped permanently
  // The remaining fields record the history of the group. Only the invariants read them.
  Facts::Terms committed{};
  std::uint8_t commit = 0;
  std::uint8_t commit_term = 0;  // the term of the member that first committed the entry at `commit`
  std::uint8_t membership = 0;   // the index of the last committed membership
  Set voters = 0;                // the voters that had to commit the entry at `commit`, without outgoing voters
  Set replaced = 0;              // members that some member has replaced, taking their disks for lost
  Set outdated = 0;              // members that run on an older copy of their disk, and may not know it
  std::array<std::uint8_t, terms_max + 1> leaders{};  // by term, the id of its leader; 0 if it has had none
  std::array<std::uint8_t, reads_max> reads{};        // for each read, the commit index when the read began
  std::array<std::uint8_t, members_max> changes{};    // by member, `membership` when its oldest open change began

  friend bool operator==(const Group&, const Group&) = default;
};
static_assert(std::has_unique_object_representations_v<Group>, "its bytes are hashed");

[[nodiscard]] Group first_group(Steps& steps);
// True unless the member is stopped or removed. A real host stops a removed member too.
[[nodiscard]] inline bool runs(const Steps& steps, const Group& group, std::size_t member) {
  return !has(group.stopped, member) && !steps.facts(group.members[member]).is_removed;
}
// Appends to `actions` all actions that the budget allows, except deliveries. Some of them may turn out impossible.
void add_actions(const Steps& steps, const Group& group, std::vector<Action>& actions);

struct Outcome {
  const Step* step = nullptr;  // null: the action is not possible, and the group is unchanged
  std::string_view broken;     // the violated invariant; empty if there is none
};
Outcome take(Steps& steps, Group& group, Action action);

}  // namespace zraft::model
