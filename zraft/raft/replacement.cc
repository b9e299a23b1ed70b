// SPDX-License-Identifier: Apache-2.0
//
// An id belongs to one disk. A node with an empty disk never continues an earlier member, because the disk of that
// member may return: two disks would then vote under one id. The node gets a new id in the place of the lost one
// (Reconfigure::lost). Three kinds of member can decide that:
//
// 1. The leader. It removes the lost voter in one step (thesis 4.1), because a joint membership could not list one
//    address twice. When that is committed, the successor gets the vote, even with an empty log. Otherwise each failed
//    attempt to rejoin would cost a voter, until one disk alone acknowledged the writes.
// 2. The survivor of two voters. It is in every majority, so it has every committed entry, and nobody can lead without
//    it. It leads the next term without an election, and then does the same.
// 3. The founder of a group, before the first election (lineage.h). Nobody else has a log yet. The founder's changes
//    are all among the first entries of the group. Another member campaigns only with an entry of a later term, so
//    every candidate has all of these changes.
//
// One limitation remains, because a member cannot tell a lost disk from a member that it cannot reach. A group of two
// voters splits if each voter is told that the other is lost, and the second voter to be told has not restarted since
// it last heard a leader.
//
// This file also detects the opposite case: a member that runs on an old copy of its disk, from when it was the only
// voter.
#include "zraft/raft/core.h"
#include "zraft/raft/lineage.h"

namespace zraft::raft {

// True if the change removes the lost member, and leaves all other voters as they are.
bool Core::drops_only_lost(const Reconfigure& input) const {
  std::vector<NodeId> others = membership().voters;
  std::erase(others, input.lost);
  return input.lost != config_.self && membership().find(input.lost) != nullptr &&
         input.wanted.find(input.lost) == nullptr && input.wanted.voters == others;
}

// True while a single-step change from three voters to two may be uncommitted. This member must not continue alone
// during that time, because the other two of the three voters may still form a majority without it.
bool Core::may_have_third_voter() const {
  if (log_.membership_index() <= commit_ || membership().is_joint() || membership().voters.size() != 2) return false;
  return log_.membership_at(log_.membership_index() - 1).membership.voters.size() > 2;
}

// True if the newest membership has put this learner in the place of a voter.
bool Core::succeeds_voter(NodeId learner) const {
  const auto& all = log_.memberships();
  if (all.size() < 2) return false;
  const Membership& before = all[all.size() - 2].membership;
  return membership().voters.size() < before.voters.size() && before.find(learner) == nullptr;
}

// True if this member and `lost` are the only two voters, and this member may continue alone. This member must have had
// a leader since its start. Otherwise `lost` may already have continued alone while this member was down.
bool Core::is_survivor_of(NodeId lost) const {
  const Membership& now = membership();
  if (!is_one_of_two(now, config_.self, lost)) return false;
  return has_had_leader_ && !told_removed_by_ && !is_protecting_leader() && !may_have_third_voter();
}

void Core::replace_without_leader(const Reconfigure& input) {
  const auto refuse = [&](Code code) { out_.answers.emplace_back(Refused{input.id, code, leader()}); };
  const bool is_founder = founder_in(membership(), hard_.term) == config_.self && !hard_.vote && !leader();
  const bool may_decide = !is_removed_ && !hard_.is_incomplete;
  if (!may_decide || (!is_founder && !is_survivor_of(input.lost))) return refuse(Code::not_leader);
  if (input.expected != log_.membership_index()) return refuse(Code::peers_changed);
  Membership wanted = input.wanted;
  wanted.removed = membership().removed;
  keep_notes(membership(), wanted);
  if (membership().find(input.lost) == nullptr) return refuse(Code::peers_changed);
  const bool fits = is_founder ? wanted.is_voter(config_.self) : drops_only_lost(input);
  if (!fits || wanted.is_joint() || !wanted.valid() || names_removed(wanted)) return refuse(Code::bad_request);

  if (is_founder) {
    append_as_founder(wanted);
    out_.answers.emplace_back(Completed{input.id});
    return;
  }
  rise_to(next(hard_.term), {}, std::nullopt);
  hard_.vote = config_.self;
  save_hard_state();
  become(BecomeLeader{});
  auto& role = std::get<Leader>(role_);
  role.change = input.id;
  adopt(role, single_step(membership(), std::move(wanted)));
}

// Appends a membership before the group's first election. Only the founder calls this: the member that has started the
// group alone. The entry gets the term of the group's initial entries, because like them it comes from no leader.
void Core::append_as_founder(const Membership& wanted) {
  Bytes payload;
  encode(wanted, payload);
  const Position position{hard_.term, next(log_.last().index)};
  append_own(Record::make(config_.group, position, EntryType::membership, log_.last_time(), payload));
  out_.membership_changed = true;
  tell(Event::Kind::adopts_membership, {}, position);
}

// Returns the log index of the newest membership known to be committed, for show_membership() to send to `other`.
// Returns 0 for the group's first membership, and for a membership in which `other` is the only voter. Neither could
// prove to `other` that it runs on an old copy of its disk.
// The next-to-last membership is always committed, because a change begins only after the previous one is committed.
Index Core::membership_to_show(NodeId other) const {
  const auto& all = log_.memberships();
  const auto& [index, committed] = commit_ < all.back().index && all.size() > 1 ? all[all.size() - 2] : all.back();
  const bool votes_alone = committed.voters.size() == 1 && committed.voters.front() == other;
  return index <= Index{1} || votes_alone ? Index{} : index;
}

// Sends `to` the index of a committed membership. This lets `to` detect that it runs on an old copy of its disk, from a
// time when it was the only voter (is_old_copy). A member sends the index to each new leader, and to all voters before
// each request for pre-votes.
void Core::show_membership(NodeId to) {
  const Index index = membership_to_show(to);
  if (index != Index{}) send(to, RequestPreVote{.proposed = hard_.term, .last = log_.last(), .membership = index});
}

// True if the message proves that this member runs on an old copy of its disk, from a time when it was the only voter.
// A sole voter takes part in every election and commit, so an election or commit that it has missed is such a proof. No
// leader can repair this member, because the member commits entries of its own as soon as it starts.
bool Core::is_old_copy(const Message& message) const {
  if (!is_only_voter() || hard_.is_incomplete) return false;
  if (is_of_leader(message)) {
    return hard_.term < message.term || (hard_.term == message.term && (is_leader() || is_removed_));
  }
  const auto* const shown = std::get_if<RequestPreVote>(&message.body);
  if (shown == nullptr || shown->proposed != message.term || message.term == Term{}) return false;
  return log_.membership_index() < shown->membership;
}

}  // namespace zraft::raft
