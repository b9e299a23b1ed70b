// SPDX-License-Identifier: Apache-2.0
//
// Majorities of one list of voters or, in a joint membership, of two (thesis 4.3). The results do not depend on the
// order of the members (P33). Learners are never counted (P54).
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "zraft/base/check.h"
#include "zraft/raft/types.h"

namespace zraft::raft {

struct Nobody {
  bool operator()(NodeId /*id*/) const { return false; }
};

// The largest value that a majority of `voters` has reached. A member that `is_incomplete` has reached nothing, unless
// it has one other voter beside it, which is complete (lost_entries.cc). Requires: voters is not empty.
template <class ValueOf, class IsIncomplete = Nobody>
[[nodiscard]] auto majority_value(const std::vector<NodeId>& voters, ValueOf value_of,
                                  IsIncomplete is_incomplete = {}) {
  CHECK(!voters.empty(), "there are no voters");
  using Value = decltype(value_of(voters.front()));
  std::array<Value, 9> few{};  // spares usual groups an allocation for each message
  std::vector<Value> many(voters.size() > few.size() ? voters.size() : 0);
  const std::span<Value> values(many.empty() ? few.data() : many.data(), voters.size());
  const bool do_all_count = voters.size() == 2 && !std::ranges::all_of(voters, is_incomplete);
  std::ranges::transform(voters, values.begin(),
                         [&](NodeId id) { return do_all_count || !is_incomplete(id) ? value_of(id) : Value{}; });
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end(), [](const auto& a, const auto& b) { return b < a; });
  return *middle;
}

// The largest value that a quorum has reached: both majorities, if the membership is joint.
template <class ValueOf, class IsIncomplete = Nobody>
[[nodiscard]] auto quorum_value(const Membership& membership, ValueOf value_of, IsIncomplete is_incomplete = {}) {
  auto value = majority_value(membership.voters, value_of, is_incomplete);
  if (membership.is_joint()) value = std::min(value, majority_value(membership.outgoing, value_of, is_incomplete));
  return value;
}

// True if the members for which `has` is true form a quorum.
template <class Has, class IsIncomplete = Nobody>
[[nodiscard]] bool is_quorum(const Membership& membership, Has has, IsIncomplete is_incomplete = {}) {
  return quorum_value(membership, [&](NodeId id) { return has(id) ? 1 : 0; }, is_incomplete) == 1;
}

// True if these two are the voters, and `self` is in every majority, also of the membership before a joint one.
[[nodiscard]] inline bool is_one_of_two(const Membership& membership, NodeId self, NodeId other) {
  return membership.voters == std::vector{std::min(self, other), std::max(self, other)} &&
         (!membership.is_joint() || membership.outgoing == std::vector{self});
}

}  // namespace zraft::raft
