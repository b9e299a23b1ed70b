// SPDX-License-Identifier: Apache-2.0
//
// The members of a group, and which of them vote.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/raft/numbers.h"

namespace zraft::raft {

// A member of a group.
struct Member {
  NodeId id;         // identifies the member in the protocol
  std::string peer;  // "name@host:port", its address and a name for people
  // A leader hands over to an up-to-date voter with a higher priority. A voter with priority 0 campaigns only after a
  // long time without a leader.
  std::uint32_t priority = 1;
  friend bool operator==(const Member&, const Member&) = default;
};

constexpr std::size_t removed_max = 64;  // size of Membership::removed
constexpr std::size_t note_bytes_max = 8192;  // size of a note

// The members of a group. A member that is neither in `voters` nor in `outgoing` is a learner: it receives the log, but
// does not vote or count for a majority.
//
// Invariants: `members` is sorted by id, and no id or peer occurs twice. The other lists are sorted, and contain only
// ids of members. `voters` is not empty.
struct Membership {
  std::vector<Member> members;
  std::vector<NodeId> voters;     // a majority of them must agree
  std::vector<NodeId> outgoing;   // the previous voters, during joint consensus: a majority of them must agree too
  std::vector<NodeId> promoting;  // learners that become voters when they have caught up
  std::vector<NodeId> leaving;    // outgoing voters that are removed after joint consensus; others become learners
  // The last removed_max members that were removed, oldest first. An id in this list is never used again.
  std::vector<NodeId> removed;
  // What a front end keeps about each member, and under the id 0 about the group. Since version 10 of the group. Raft
  // does not read notes. A change of the members keeps those that it does not replace, until their member is removed.
  std::map<NodeId, std::string> notes = {};

  [[nodiscard]] bool is_joint() const { return !outgoing.empty(); }  // joint consensus, thesis 4.3
  [[nodiscard]] bool is_voter(NodeId id) const;                      // in `voters` or `outgoing`
  [[nodiscard]] bool will_vote(NodeId id) const;                     // a voter, or in `promoting`
  [[nodiscard]] const Member* find(NodeId id) const;                 // null: not a member
  [[nodiscard]] Result<> valid() const;                              // errors: bad_request, too_large
  friend bool operator==(const Membership&, const Membership&) = default;
};

}  // namespace zraft::raft
