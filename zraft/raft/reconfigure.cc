// SPDX-License-Identifier: Apache-2.0
//
// Changes of members (thesis 4.1, 4.3), promotion of learners (4.2.1) and removal of the leader (4.2.2).
//
// A membership is in force as soon as it is in the log. Only one change is in progress at a time: it is committed or
// rolled back before the next one begins. A change of voters goes through a joint membership. As soon as that is
// committed, the current leader appends the final one, so no group stays in a joint membership (P49).
#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/raft/core.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"

namespace zraft::raft {

std::vector<Member> Core::reachable() const {
  std::vector<Member> out = membership().members;
  const auto& all = log_.memberships();
  if (all.size() < 2) return out;
  for (const Member& member : all[all.size() - 2].membership.members) {
    if (membership().find(member.id) == nullptr) out.push_back(member);
  }
  return out;
}

// --- a change ---

// Thesis 4.1 and its erratum of 2015: no change begins before an entry of the leader's own term is committed (P44), or
// while another change is in progress (P45).
std::optional<Code> Core::reason_to_refuse(const Leader& role, const Reconfigure& input) const {
  if (role.handover || commit_ < role.term_start) return Code::not_stable;
  if (membership().is_joint() || commit_ < log_.membership_index()) return Code::process_prev_change;
  if (input.expected < log_.membership_index()) return Code::newer_exists;
  if (input.expected != log_.membership_index()) return Code::peers_changed;
  if (input.wanted.is_joint() || !input.wanted.valid() || names_removed(input.wanted)) return Code::bad_request;
  if (input.lost != NodeId{}) {
    if (!drops_only_lost(input)) return Code::bad_request;
    const auto answered = role.progresses.find(input.lost)->answered();
    if (answered && now_ - *answered < config_.election_timeout) return Code::not_stable;
  } else if (!first_step(membership(), input.wanted).valid()) {
    return Code::bad_request;  // the joint membership has the members of both: too many, or an address twice
  }
  if (!would_work(role, input.wanted)) return Code::not_stable;
  return std::nullopt;
}

// A removed member cannot be added again: it has stopped for good, and the group would wait for it in vain.
bool Core::names_removed(const Membership& wanted) const {
  return std::ranges::any_of(wanted.members, [&](const Member& member) {
    if (membership().find(member.id) != nullptr) return false;
    if (std::ranges::find(membership().removed, member.id) != membership().removed.end()) return true;
    return std::ranges::any_of(log_.memberships(), [&](const LogWindow::Placed& earlier) {
      return earlier.index != Index{} && earlier.membership.find(member.id) != nullptr;
    });
  });
}

// If too few of the new voters answer, the change could be neither committed nor undone (P45). A server that is not a
// member yet has not answered, so it must join as a learner first. After quiescence nobody has, until the heartbeats
// that this request causes are answered.
bool Core::would_work(const Leader& role, const Membership& wanted) const {
  if (wanted.voters == membership().voters) return true;
  const auto is_unfit = [&](const Progress& one) {
    return wanted.is_voter(one.id()) && !membership().is_voter(one.id()) && !has_caught_up(one);
  };
  return std::ranges::none_of(role.progresses, is_unfit) && is_quorum(wanted, [&](NodeId id) {
    const Progress* progress = role.progresses.find(id);
    if (id == config_.self || progress == nullptr) return id == config_.self;
    // The successor of a lost voter answers long before it has the log.
    return can_vote(*progress) && log_.membership_index() <= progress->match();
  });
}

// True if the member itself has answered recently, and has recovered from any loss of entries.
bool Core::can_vote(const Progress& progress) const {
  const auto answered = progress.answered();
  return answered && now_ - *answered < config_.election_timeout && progress.fence() <= progress.pace().applied();
}

void Core::on(const Reconfigure& input) {
  auto* role = std::get_if<Leader>(&role_);
  if (role == nullptr && input.lost != NodeId{}) return replace_without_leader(input);
  if (role == nullptr) {
    out_.answers.emplace_back(Refused{input.id, Code::not_leader, leader()});
    return;
  }
  if (const auto why = reason_to_refuse(*role, input)) {
    out_.answers.emplace_back(Refused{input.id, *why, leader()});
    return;
  }
  // The leader keeps the list of removed members. The caller cannot change it.
  Membership wanted = input.wanted;
  wanted.removed = membership().removed;
  keep_notes(membership(), wanted);
  if (wanted != membership()) {
    role->change = input.id;
    const auto step = input.lost == NodeId{} ? first_step : single_step;
    adopt(*role, step(membership(), std::move(wanted)));
  } else if (role->reads.size() < config_.reads_max) {
    // This is a read: a later leader may have changed the members.
    role->reads.add({.follower = {}, .number = input.id.value, .is_change = true});
  } else {
    out_.answers.emplace_back(Refused{input.id, Code::not_stable, leader()});
  }
}

// Thesis 4.1: a membership is in force as soon as it is appended, committed or not (P48).
void Core::adopt(Leader& role, const Membership& membership) {
  CHECK(membership.valid().has_value(), "an invalid membership is adopted");
  Bytes payload;
  encode(membership, payload);
  append_own(EntryType::membership, payload);
  out_.membership_changed = true;
  tell(Event::Kind::adopts_membership, {}, log_.last());
  role.progresses.follow(membership, config_.self, log_.last().index, {});
}

// Continues a change of members. Called whenever the commit index may have moved.
void Core::drive_membership(Leader& role) {
  const bool is_settled = role.term_start <= commit_ && log_.membership_index() <= commit_;
  if (!is_settled) return;
  // Thesis 4.3: the joint membership is committed, so both majorities have it. P49: whichever member leads now appends
  // the final one.
  if (membership().is_joint()) return adopt(role, last_step(membership()));
  if (role.settled_membership != log_.membership_index()) settle_membership(role);
  if (membership().is_voter(config_.self)) promote(role);
}

void Core::settle_membership(Leader& role) {
  role.settled_membership = log_.membership_index();
  if (role.change) out_.answers.emplace_back(Completed{*std::exchange(role.change, std::nullopt)});
  for (const Member& member : reachable()) tell_removed(member.id, {});
  if (membership().is_voter(config_.self)) return;
  // Thesis 4.2.2: a removed leader leads until its removal is committed, but does not count itself. It announces the
  // new commit index before it steps down (P51).
  heartbeat(role);
  if (const auto best = successor()) send(*best, TimeoutNow{});
  change_ = BecomeFollower{std::nullopt, "it is no longer a voter"};
  if (membership().find(config_.self) == nullptr) be_removed({});
}

// --- promotion of learners ---

// Thesis 4.2.1: a learner has caught up when it keeps up. What counts is its state machine, because a program that is
// too old stores entries that it cannot apply.
bool Core::has_caught_up(const Progress& progress) const {
  return progress.pace().keeps_up() && log_.membership_index() <= progress.pace().applied();
}

void Core::promote(Leader& role) {
  if (role.handover || membership().promoting.empty()) return;
  Membership wanted = membership();
  for (const NodeId learner : membership().promoting) {
    const Progress* progress = role.progresses.find(learner);
    if (!succeeds_voter(learner) && (!can_vote(*progress) || !has_caught_up(*progress))) continue;
    wanted.voters.insert(std::ranges::lower_bound(wanted.voters, learner), learner);
  }
  if (wanted.voters != membership().voters) adopt(role, first_step(membership(), std::move(wanted)));
}

// --- removal ---

// Informs a member that it was removed, if the newest committed membership does not contain it. `its_membership` is the
// index of the membership that this member uses. Followers send this too: `who` may know none but them.
bool Core::tell_removed(NodeId who, Index its_membership) {
  const auto* role = std::get_if<Leader>(&role_);
  const LogWindow::Placed& committed = log_.membership_at(commit_);
  // Only a leader that has committed an entry of its term knows all committed memberships. Any other member may have
  // missed an addition, and needs a record of the removal.
  const bool knows_all = role != nullptr && role->term_start <= commit_;
  if (!knows_all && !was_removed(committed.membership, who)) return false;
  if (committed.membership.find(who) != nullptr || membership().find(who) != nullptr) return false;
  if (committed.index < its_membership) return false;
  send(who, Removed{committed.index});
  return true;
}

void Core::be_removed(NodeId told_by, const char* why) {
  if (is_removed_) return;
  is_removed_ = true;
  tell(Event::Kind::is_removed, told_by, {}, why);
  const bool is_stepping_down = std::holds_alternative<BecomeFollower>(change_);
  if (!std::holds_alternative<Follower>(role_) && !is_stepping_down) {
    change_ = BecomeFollower{std::nullopt, "it was removed"};
  }
}

void Core::on(const Message& message, const Removed& body) {
  // A leader ignores this message: if it is true, the leader loses its quorum and steps down. A membership before the
  // one in force is from the time before this member joined.
  if (is_leader() || body.membership < log_.membership_index()) return;
  if (std::ranges::binary_search(membership().leaving, config_.self)) return be_removed(message.from);
  // Any member may send this message, also one that this member does not know. So it waits: a leader sends nothing else
  // to a removed member.
  told_removed_by_ = message.from;
}

// True if somebody claimed that this member was removed, and no leader has sent a message for a long time since.
bool Core::finds_itself_removed() {
  if (!told_removed_by_ || now_ - leader_heard_ < config_.election_timeout * long_silence) return false;
  be_removed(*told_removed_by_);
  return true;
}

}  // namespace zraft::raft
