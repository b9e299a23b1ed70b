// SPDX-License-Identifier: Apache-2.0
//
// Plans a MemberChange: checks it against the current members, and computes the next membership. An earlier attempt may
// have completed any number of the steps. All functions are pure; members.cc performs the steps.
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
  // The requested change. begin_plan() applies `change.only_if` and `change.keeps_kinds` by rewriting the lists of
  // peers. If a peer is to be both removed and added, begin_plan() moves it from `change.gone` to `renewed`.
  MemberChange change = {};
  std::map<std::string, std::string> moves = {};  // old peer -> new peer, for each node whose address changes
  // The peers whose member is to be deleted and recreated empty. The value is the old member's id, or 0 if none exists.
  IdsOfPeers renewed = {};
  raft::Membership first = {};  // the membership that begin_plan() saw

  [[nodiscard]] bool is_to_stay(const std::string& peer) const;
};

// Checks the arguments. Errors: bad_request.
[[nodiscard]] Result<ChangePlan> plan_of(MemberChange change);
// Checks the change against `now`, the membership before the first step, and completes `plan`.
// Errors: bad_request, peers_changed.
[[nodiscard]] Result<> begin_plan(ChangePlan& plan, const raft::Membership& now);

// Returns `now` with the peers in `started` added, and with the priorities and notes of `change`.
[[nodiscard]] raft::Membership with_new_members(const MemberChange& change, const raft::Membership& now,
                                                const IdsOfPeers& started);
// Returns the membership after the next step of `change`. Old members are removed only after all new voters have been
// promoted. Requires: each peer that the change adds or keeps is a member, or is in `started`.
[[nodiscard]] raft::Membership next_towards_goal(const MemberChange& change, const raft::Membership& now,
                                                 const IdsOfPeers& started);
// True if a majority of the voters in `wanted` works. A voter that this client cannot reach counts as working if the
// leader is connected to it.
[[nodiscard]] bool would_work(const raft::Membership& wanted, const net::PeerStatus& leader,
                              const std::vector<MemberStatus>& rows);
// Dry run of the change. Assumes that new voters work. Errors: conflict (too few of the remaining voters work).
[[nodiscard]] Result<> try_out(const ChangePlan& plan, const net::PeerStatus& leader,
                               const std::vector<MemberStatus>& rows);

// Returns null if `peer` is not a member.
[[nodiscard]] const raft::Member* member_at(const raft::Membership& membership, const std::string& peer);
void erase_member(raft::Membership& membership, raft::NodeId id);

// Returns an id for the successor of `old`, that is, for the member that replaces `old` on the same node. The id
// encodes `is_to_vote`. A retry of an interrupted replacement needs that fact: `old` is demoted before it is replaced,
// so the membership no longer shows whether `old` was a voter. Part of the id is random, so that no two data
// directories get the same id.
[[nodiscard]] raft::NodeId successor_of(raft::NodeId old, bool is_to_vote, std::uint64_t random);
[[nodiscard]] bool is_successor(raft::NodeId id, raft::NodeId old, bool is_to_vote);
// Returns `now` with the member `lost` replaced by `successor`, which inherits the priority and the note. The successor
// starts as a learner. If `lost` was a voter, the successor is promoted when it has caught up.
[[nodiscard]] raft::Membership with_successor(raft::Membership now, raft::NodeId lost, raft::Member successor);
// Checks whether another change, such as an automatic repair with a spare node, has already replaced a voter that
// `plan` was going to replace. Returns the peer that took the voter's place, or nullopt.
[[nodiscard]] std::optional<std::string> rival_of(const ChangePlan& plan, const raft::Membership& now);
// Returns `now` without the new voters and the promotions that this change has added.
[[nodiscard]] raft::Membership without_new_voters(const ChangePlan& plan, raft::Membership now);
// Returns `now` with a learner added to `promoting` if the learner's successor is meant to be a voter. Finds the
// successors in `rows`, by their ids (see successor_of()).
[[nodiscard]] raft::Membership with_promised_votes(raft::Membership now, const std::vector<net::PeerStatus>& rows);

template <class T>
[[nodiscard]] bool is_among(const std::vector<T>& list, const T& one) {
  return std::ranges::find(list, one) != list.end();
}

}  // namespace zraft::client
