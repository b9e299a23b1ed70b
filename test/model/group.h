// SPDX-License-Identifier: Apache-2.0
//
// The state of a group without its network, the actions that it allows, and the laws of safety:
// - a term has at most one leader
// - all members commit the same entries
// - a leader has all entries that were committed in its term or before
// - the last committed entry is on the disks of a majority. A member that knows of its loss counts, as it elects nobody
// - a read sees everything that was committed when it began
// - a change of members is complete only in a membership as new as the one that was committed when it began
// - while a leader has a lease, no later term has a leader
// member.cc and the core itself (raft/invariants.cc) check more, and liveness.h the rest.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "test/model/steps.h"

namespace zraft::model {

using Members = std::array<Id, members_max>;
using Set = std::uint8_t;  // of members, a bit for each

[[nodiscard]] constexpr Set only(std::size_t member) { return static_cast<Set>(1U << member); }
[[nodiscard]] constexpr bool has(Set set, std::size_t member) { return (set & only(member)) != 0; }

struct Group {
  Members members{};
  std::array<std::uint16_t, terms_max + 1> votes{};  // see note_vote()
  std::uint16_t chosen = 0;                          // see note_change()
  Budget left{};
  Set stopped = 0;  // for good
  // The past, which only the laws read.
  Facts::Terms committed{};
  std::uint8_t commit = 0;
  std::uint8_t commit_term = 0;                       // of the member that was the first to commit the last entry
  std::uint8_t membership = 0;                        // the index of the last committed one
  Set voters = 0;                                     // that had to commit that entry, without the outgoing ones
  Set replaced = 0;                                   // some member has taken their disks for lost
  Set outdated = 0;                                   // run on an older copy of their disk, and may not know it
  std::array<std::uint8_t, terms_max + 1> leaders{};  // by term, their ids
  std::array<std::uint8_t, reads_max> reads{};        // by number, what was committed when it began
  std::array<std::uint8_t, members_max> changes{};    // by member, `membership` when its oldest open change began

  friend bool operator==(const Group&, const Group&) = default;
};
static_assert(std::has_unique_object_representations_v<Group>, "its bytes are hashed");

[[nodiscard]] Group first_group(Steps& steps);
// A host stops a member that was removed.
[[nodiscard]] inline bool runs(const Steps& steps, const Group& group, std::size_t member) {
  return !has(group.stopped, member) && !steps.facts(group.members[member]).is_removed;
}
// Adds the actions for which there is a budget, apart from deliveries. Not all are possible.
void add_actions(const Steps& steps, const Group& group, std::vector<Action>& actions);

struct Outcome {
  const Step* step = nullptr;  // null: the action is not possible, and the group is unchanged
  std::string_view broken;     // a law
};
Outcome take(Steps& steps, Group& group, Action action);

}  // namespace zraft::model
