// SPDX-License-Identifier: Apache-2.0
//
// Records the last log position of the member from whose data a group was recovered. A member that was left out and has
// a newer log may have acknowledged writes that the new group does not have. The term and the index are stored as two
// ids in the list of removed members, after the mark of the former group (raft/lineage.h), and XORed with values
// derived from that mark. Recoveries before release 0.6.0 have only the mark.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/raft/lineage.h"
#include "zraft/raft/types.h"

namespace zraft::node {

[[nodiscard]] inline std::vector<raft::NodeId> marks_of_recovery(raft::GroupId former, raft::Position last) {
  const std::uint64_t mark = raft::mark_of(former).value;
  return {{mark}, {~mark ^ last.term.value}, {(mark >> 1U) ^ last.index.value}};
}

// If the group was recovered from one member of the group `former`, returns the last log position of that member.
// Returns nullopt if there was no such recovery, or if the position was not recorded.
[[nodiscard]] inline std::optional<raft::Position> recovery_point(const raft::Membership& membership,
                                                                  raft::GroupId former) {
  const std::vector<raft::NodeId> zero = marks_of_recovery(former, {});
  const auto mark = std::ranges::find(membership.removed, zero[0]);
  if (membership.removed.end() - mark < 3) return std::nullopt;
  const raft::Position last{{mark[1].value ^ zero[1].value}, {mark[2].value ^ zero[2].value}};
  // Reject an implausibly large term or index. Releases before 0.6.0 stored no position after `mark`, so the two
  // decoded ids may be those of real members.
  return last.term.value >> 36U == 0 && last.index.value >> 56U == 0 ? std::optional(last) : std::nullopt;
}

}  // namespace zraft::node
