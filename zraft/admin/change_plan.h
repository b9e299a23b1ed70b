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
  // The requested change. begin_plan() rewrites its lists of peers according to its options `only_if` and
  // `keeps_kinds`. It also moves each peer that is to be both removed and added from `change.gone` to `renewed`.
  MemberChange change = {};
  std::map<std::string, std::string> moves = {};  // old peer -> new peer, for each node whose address changes
  // Peers whose member is deleted and recreated empty, with the old member's id, or 0 if the peer is not a member.
  IdsOfPeers renewed = {};
  raft::Membership first = {};  // the membership that begin_plan() saw

  [[nodiscard]] bool is_to_stay(const std::string& peer) const;
};

// Checks the arguments. Errors: bad_request.
[[nodiscard]] Result<ChangePlan> plan_of(MemberChange change);
// Checks the change against the membership at its start, and completes `plan`. Errors: bad_request, peers_changed.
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

// Returns the id for the successor of `old`: the member that replaces it on the same node. No membership can list both,
// so the steps are: start the successor, demote `old`, and replace it. After the demotion, the membership no longer
// shows whether `old` was a voter. So the id encodes `is_to_vote`, from which a later attempt learns whether to promote
// the successor. Part of the id is random, so that no two data directories get the same id.
[[nodiscard]] raft::NodeId successor_of(raft::NodeId old, bool is_to_vote, std::uint64_t random);
[[nodiscard]] bool is_successor(raft::NodeId id, raft::NodeId old, bool is_to_vote);
// Returns `now` with the member `lost` replaced by `successor`, as a learner. The successor inherits the priority and
// the note of `lost`, and also its vote once it has caught up.
[[nodiscard]] raft::Membership with_successor(raft::Membership now, raft::NodeId lost, raft::Member successor);
// Detects that a voter that `plan` replaces was already replaced, either by another change or automatically by the
// leader with a spare node. Returns the peer of that other replacement, or nullopt if there is none.
[[nodiscard]] std::optional<std::string> rival_of(const ChangePlan& plan, const raft::Membership& now);
// Returns `now` without the new voters and the promotions that this change has added.
[[nodiscard]] raft::Membership without_new_voters(const ChangePlan& plan, raft::Membership now);
// Returns `now` with pending promotions added. A learner is added to `promoting` if `rows` show that its replacement
// has been started and is meant to be a voter. The replacement's id encodes that (see successor_of()).
[[nodiscard]] raft::Membership with_promised_votes(raft::Membership now, const std::vector<net::PeerStatus>& rows);

template <class T>
[[nodiscard]] bool is_among(const std::vector<T>& list, const T& one) {
  return std::ranges::find(list, one) != list.end();
}

}  // namespace zraft::client
