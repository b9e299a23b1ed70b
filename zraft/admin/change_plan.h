// SPDX-License-Identifier: Apache-2.0
//
// What a MemberChange means for the present members, and which membership comes next. An earlier attempt may have done
// any number of its steps. All functions are pure; members.cc performs the steps.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "zraft/client/members.h"
#include "zraft/raft/membership.h"

namespace zraft::client {

using IdsOfPeers = std::map<std::string, raft::NodeId>;

struct ChangePlan {
  // After begin_plan(), a peer that is to stay is not in `gone`, and the options have filled the other lists.
  MemberChange change = {};
  std::map<std::string, std::string> moves = {};  // from the old peer of a node to its new one
  IdsOfPeers renewed = {};                        // members that are made anew, and their old ids; 0: it has none
  raft::Membership first = {};                    // as begin_plan() has found it

  [[nodiscard]] bool is_to_stay(const std::string& peer) const;
};

// Checks the arguments. Errors: bad_request.
[[nodiscard]] Result<ChangePlan> plan_of(MemberChange change);
// Checks the change against the members that it finds at first. Errors: bad_request, peers_changed.
[[nodiscard]] Result<> begin_plan(ChangePlan& plan, const raft::Membership& now);

// Adds the peers that were started, and sets priorities and notes.
[[nodiscard]] raft::Membership with_new_members(const MemberChange& change, const raft::Membership& now,
                                                const IdsOfPeers& started);
// The membership after the next step. Old members are removed only when all new voters vote. Requires: each peer that
// is to stay is a member, or was started.
[[nodiscard]] raft::Membership next_towards_goal(const MemberChange& change, const raft::Membership& now,
                                                 const IdsOfPeers& started);
// True if a majority of the voters in `wanted` works. A voter that this client cannot ask counts if the leader is
// connected to it.
[[nodiscard]] bool would_work(const raft::Membership& wanted, const net::PeerStatus& leader,
                              const std::vector<MemberStatus>& rows);
// A dry run, in which new voters are taken to work. Errors: conflict (too few of the remaining voters work).
[[nodiscard]] Result<> try_out(const ChangePlan& plan, const net::PeerStatus& leader,
                               const std::vector<MemberStatus>& rows);

// Null: there is none.
[[nodiscard]] const raft::Member* member_at(const raft::Membership& membership, const std::string& peer);
void erase_member(raft::Membership& membership, raft::NodeId id);

// The id of the member that takes the place of `old` at its node. No membership can list both, and `old` must lose its
// vote first. So the successor is started before that, and its id tells a later attempt whether it is to vote.
// A part of the id is random, so that no two directories get the same one.
[[nodiscard]] raft::NodeId successor_of(raft::NodeId old, bool is_to_vote, std::uint64_t random);
[[nodiscard]] bool is_successor(raft::NodeId id, raft::NodeId old, bool is_to_vote);
// `now`, with a learner in the place of the member `lost`. The learner gets its priority and its note, and also its
// vote when it has caught up.
[[nodiscard]] raft::Membership with_successor(raft::Membership now, raft::NodeId lost, raft::Member successor);
// The voter by which somebody else, such as the leader with a spare, has replaced one that this change replaces too.
[[nodiscard]] std::optional<std::string> rival_of(const ChangePlan& plan, const raft::Membership& now);
// Takes back the members and the votes that this change has added.
[[nodiscard]] raft::Membership without_new_voters(const ChangePlan& plan, raft::Membership now);
// `now`, in which each learner whose successor is to vote is among `promoting`.
[[nodiscard]] raft::Membership with_promised_votes(raft::Membership now, const std::vector<net::PeerStatus>& rows);

template <class T>
[[nodiscard]] bool is_among(const std::vector<T>& list, const T& one) {
  return std::ranges::find(list, one) != list.end();
}

}  // namespace zraft::client
