// SPDX-License-Identifier: Apache-2.0
//
// Elections: thesis 3.4 and 3.6.1, with pre-vote (9.6) and protection of a live leader (4.2.3, 6.2). `admit` checks
// every message first, and is the only place that compares terms (P21).
#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/raft/core.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"

namespace zraft::raft {
namespace {

constexpr std::uint64_t term_step_max = std::uint64_t{1} << 32;
constexpr std::int64_t timeouts_for_others = 4;  // that a member whose state machine hangs waits before it campaigns

}  // namespace

// --- timers ---

// Thesis 3.4: each timeout is random, so split votes are rare and soon resolved. The timer restarts only when the
// member grants a vote, hears the leader of its term, or begins an election (P20).
void Core::arm_election() {
  const auto spread = static_cast<std::uint64_t>(config_.election_timeout.ns);
  election_due_ =
      now_ + config_.election_timeout + Duration::nanoseconds(static_cast<std::int64_t>(random_.below(spread)));
}

// Thesis 4.2.2: a member that the newest membership leaves out may still campaign if the membership before it was
// joint, until it knows that the newest one is committed. It may be the only member that has the newest membership. The
// others then use the joint one and may need its vote, which it refuses because their logs are shorter. If it could not
// campaign, nobody could be elected.
bool Core::can_campaign() const {
  if (is_removed_ || hard_.is_incomplete || !disk_answers()) return false;
  if (is_only_voter()) return true;
  if (now_ < config_.promised_until || waits_for_founder(membership(), config_.self, log_.last().term)) return false;
  const Membership* by = &membership();
  if (!by->is_voter(config_.self) && commit_ < log_.membership_index()) {
    const Membership& before = log_.membership_at(log_.membership_index() - 1).membership;
    if (before.is_joint()) by = &before;
  }
  if (!by->is_voter(config_.self)) return false;
  // A member with priority 0, or whose state machine hangs, lets the others try first. But it may be the only one that
  // has all committed entries. It then leads until another member has them too (give_way).
  const Duration silence = now_ - leader_heard_;
  if (by->find(config_.self)->priority == 0) return config_.election_timeout * long_silence <= silence;
  return !machine_hangs() || config_.election_timeout * timeouts_for_others <= silence;
}

bool Core::is_only_voter() const {
  return !membership().is_joint() && membership().voters.size() == 1 && membership().voters.front() == config_.self;
}

bool Core::machine_hangs() const {
  return applied_ < handed_ && config_.election_timeout * 2 <= now_ - applying_since_;
}

// P19: a member whose disk has stalled cannot make a vote durable.
bool Core::disk_answers() const {
  const auto waiting = promises_.waiting_since();
  return !waiting || now_ - *waiting < config_.election_timeout;
}

void Core::on(Follower& role, const Tick&) {
  if (!finds_itself_removed() && can_campaign()) {
    change_ = BecomeCandidate{Candidate::Phase::pre_vote};
    return;
  }
  // P10: forget the leader. Otherwise, after one forged heartbeat, a member that cannot campaign would ignore the real
  // leader of this term. A repair goes on when the leader is heard again: its heartbeats may be rarer than this timer.
  refuse_reads(role);
  role = {.repair = role.repair};
  arm_election();
  look_for_leader();
}

std::optional<RequestPreVote> Core::request_for_leader() const {
  if (is_removed_ || !disk_answers()) return std::nullopt;
  // A member that has not received its own addition must not be told that it was removed. It may never be added, so it
  // does not keep the group awake for long.
  const bool is_joining = membership().find(config_.self) == nullptr && !was_removed(membership(), config_.self);
  if (is_joining && config_.election_timeout * long_silence <= now_ - leader_heard_) return std::nullopt;
  const Index its_membership = is_joining ? Index{UINT64_MAX} : log_.membership_index();
  return RequestPreVote{.proposed = {}, .last = log_.last(), .membership = its_membership};
}

// The leader may have quiesced while this member was away. A candidate would wake it, and so does this request.
void Core::look_for_leader() {
  if (const auto request = request_for_leader()) ask_voters(*request);
}

void Core::ask_voters(const Body& request) {
  for (const Member& member : membership().members) {
    if (member.id == config_.self || !membership().is_voter(member.id)) continue;
    if (std::holds_alternative<RequestPreVote>(request)) show_membership(member.id);
    send(member.id, request);
  }
}

void Core::on(Candidate&, const Tick&) {
  if (!finds_itself_removed() && can_campaign()) {
    change_ = BecomeCandidate{Candidate::Phase::pre_vote};
  } else {
    change_ = BecomeFollower{std::nullopt, "it cannot campaign"};
    arm_election();
  }
}

// --- terms ---

void Core::rise_to(Term term, NodeId told_by, std::optional<NodeId> leader) {
  CHECK(hard_.term < term, "a term only rises (P04, P08)");
  promises_.forget();
  hard_.term = term;
  hard_.vote.reset();
  save_hard_state();
  tell(Event::Kind::term_rises, told_by);
  become(BecomeFollower{leader, "a later term has begun"});
}

// Thesis 3.3: the larger term wins, and a request with an old one is rejected.
bool Core::admit(const Message& message) {
  if (message.to != config_.self || message.from == config_.self) return false;
  // An election raises the term by one. A term that is so far ahead is forged or corrupt. Adopting it could exhaust the
  // terms.
  if (hard_.term < message.term && term_step_max < message.term.value - hard_.term.value) {
    ignore(message, "its term is impossibly high");
    return false;
  }
  if (is_old_copy(message)) {
    be_removed(message.from, "this directory is an old copy, from when its member was the only voter");
    return false;
  }
  // A pre-vote is about a term that has not begun, so it changes no term (thesis 9.6; P15).
  if (std::holds_alternative<RequestPreVote>(message.body)) return true;
  if (hard_.term < message.term) {
    const auto* request = std::get_if<RequestVote>(&message.body);
    if (request != nullptr && !request->transfer && refuses_candidates()) {
      // Thesis 4.2.3: while this member hears a leader, it does not even adopt the term of a candidate.
      tell(Event::Kind::refuses_vote, message.from, request->last, "a leader is active");
      return false;
    }
    // An only voter would win at once, and then depose the leader that is about to show it to be an old copy.
    const bool is_deposed = is_leader() && !is_only_voter() && std::holds_alternative<StaleTerm>(message.body);
    rise_to(message.term, message.from, is_of_leader(message) ? std::optional(message.from) : std::nullopt);
    // The sender may be a candidate that the other voters ignore, because they still protect this member.
    if (is_deposed && begin_early_election({})) ask_again_early();
    if (std::holds_alternative<PreVote>(message.body)) ask_again_early();  // it was refused for its term
    return true;
  }
  if (message.term < hard_.term) {
    // P12: inform the sender that its term is over. Otherwise it may wait for ever.
    if (is_of_leader(message)) send(message.from, StaleTerm{});
    if (std::holds_alternative<RequestVote>(message.body)) send(message.from, Vote{.granted = false});
    // A pre-vote is valid even if the voter has an earlier term, because it names the term that it is for. Otherwise a
    // majority that needs this voter could never elect a leader. A removal is valid in every term.
    return std::holds_alternative<PreVote>(message.body) || std::holds_alternative<Removed>(message.body);
  }
  return true;
}

// --- granting votes ---

// A member that hears a leader has promised not to elect another one. The promise survives restarts and changes of term
// (thesis 6.4.1). It is safe only because a leader without a quorum steps down by itself (P16).
bool Core::is_protecting_leader() const {
  return is_leader() || now_ - leader_heard_ < config_.election_timeout || now_ < config_.promised_until;
}

// The checks that votes and pre-votes share (P11).
Core::Objection Core::objection_to(const Message& message, Position last) const {
  const auto* request = std::get_if<RequestVote>(&message.body);
  if ((request == nullptr || !request->transfer) && refuses_candidates()) return {.why = "a leader is active"};
  // Of two voters, the other one takes `is_incomplete` for a vote. It may have lost entries too, and not know it.
  if (last < Position{*log_.term_at(commit_), commit_}) return {.why = "its log is out of date"};
  if (hard_.is_incomplete) return {.why = "own log has lost entries", .is_incomplete = true};
  // Thesis 3.6.1: the candidate's log must be at least as up to date as this one.
  if (last < log_.last()) return {.why = "its log is out of date"};
  return {};
}

void Core::on(const Message& message, const RequestPreVote& body) {
  const bool shows_membership = body.proposed != Term{} && body.proposed == message.term;
  if (tell_removed(message.from, body.membership) || shows_membership) return;
  const bool has_leader_resigned = leader() == message.from && hard_.term <= message.term && body.proposed != Term{};
  if (has_leader_resigned && begin_early_election({})) become(BecomeFollower{std::nullopt, "its leader campaigns"});
  note_leaderless(message.from);
  // The loser of an early election asks again at once. It must not depose a winner that nobody has heard yet.
  const auto* const candidate = std::get_if<Candidate>(&role_);
  const bool has_voted_for_third = hard_.vote && *hard_.vote != config_.self && *hard_.vote != message.from;
  const bool awaits_result =
      is_in_early_election() && hard_.term < body.proposed && log_.last().term < hard_.term &&
      (candidate != nullptr ? candidate->phase == Candidate::Phase::vote
                            : has_voted_for_third && *hard_.vote != early_election_->gone);
  const bool takes_its_place = !awaits_result && compete_with(message.from, body);
  if (body.proposed == Term{}) return;
  auto [why, is_incomplete] = objection_to(message, body.last);
  if (why == nullptr && body.proposed <= hard_.term) why = "its term is out of date";
  if (why == nullptr && awaits_result) why = "the election of this term has no result yet";
  if (why == nullptr && takes_its_place) why = "this member campaigns first";
  tell(why == nullptr ? Event::Kind::grants_pre_vote : Event::Kind::refuses_pre_vote, message.from, body.last,
       why == nullptr ? "" : why);
  send(message.from, PreVote{.proposed = body.proposed, .granted = why == nullptr, .is_incomplete = is_incomplete});
  // P12: the heartbeat informs a pre-candidate that there is a leader. If the pre-candidate has a later term, its
  // answer informs this leader of that term.
  const auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || body.proposed <= hard_.term) return;
  if (const Progress* progress = leader->progresses.find(message.from)) send(message.from, heartbeat_for(*progress));
}

// Thesis 3.4: a member has one vote in each term, and gives it to the first valid candidate. The same candidate gets
// the same answer again (P07).
void Core::answer_vote(const Message& message, const RequestVote& body) {
  auto [why, is_incomplete] = objection_to(message, body.last);
  if (why == nullptr && hard_.vote && *hard_.vote != message.from) why = "already voted in this term";
  if (why == nullptr && leader()) why = "this term has a leader";
  if (why != nullptr) {
    tell(Event::Kind::refuses_vote, message.from, body.last, why);
    send(message.from, Vote{.granted = false, .is_incomplete = is_incomplete});
    return;
  }
  if (!hard_.vote) {
    hard_.vote = message.from;
    save_hard_state();
  }
  arm_election();
  if (early_election_) early_election_->competes = false;
  tell(Event::Kind::grants_vote, message.from, body.last);
  send(message.from, Vote{.granted = true});
}

void Core::on(const Message& message, const RequestVote& body) {
  // A pre-candidate has not voted yet. If it votes for another member now, it becomes a follower.
  const bool had_voted = hard_.vote.has_value();
  answer_vote(message, body);
  const auto* candidate = std::get_if<Candidate>(&role_);
  if (candidate != nullptr && candidate->phase == Candidate::Phase::pre_vote && !had_voted && hard_.vote) {
    change_ = BecomeFollower{std::nullopt, "it voted for another member"};
  }
}

// --- campaigning ---

RequestPreVote Core::request_for_pre_vote() const {
  return {.proposed = next(hard_.term), .last = log_.last(), .membership = log_.membership_index()};
}

void Core::become(BecomeCandidate wanted) {
  const bool is_pre_vote = wanted.phase == Candidate::Phase::pre_vote;
  if (auto* follower = std::get_if<Follower>(&role_)) refuse_reads(*follower);
  role_ = Candidate{.phase = wanted.phase, .granted = {}, .refused = {}, .incomplete = {}};
  arm_election();
  if (is_pre_vote) {
    tell(Event::Kind::asks_for_pre_votes, {}, log_.last());
    ask_voters(request_for_pre_vote());
  } else {
    promises_.forget();
    hard_.term = next(hard_.term);
    hard_.vote = config_.self;
    save_hard_state();
    tell(Event::Kind::asks_for_votes, {}, log_.last(), wanted.is_transfer ? "the leader hands over" : "");
    ask_voters(RequestVote{.last = log_.last(), .transfer = wanted.is_transfer});
  }
  // The candidate's own vote counts when it is durable, like any other. A pre-vote needs no write.
  if (is_pre_vote || !promises_.must_wait(Promises::Needs::term)) {
    count_vote(std::get<Candidate>(role_), config_.self, {.granted = true});
  } else {
    promises_.keep(OwnVote{hard_.term}, Promises::Needs::term);
  }
}

void Core::count_vote(Candidate& role, NodeId voter, Vote vote) {
  const auto in = [](const std::vector<NodeId>& ids) {
    return [&ids](NodeId id) { return std::ranges::find(ids, id) != ids.end(); };
  };
  if (in(role.granted)(voter) || in(role.refused)(voter) || in(role.incomplete)(voter)) return;
  if (may_have_third_voter()) vote.is_incomplete = false;
  if (early_election_ && early_election_->gone == voter) early_election_->gone = {};  // the hint was false
  (vote.granted ? role.granted : vote.is_incomplete ? role.incomplete : role.refused).push_back(voter);
  const auto does_not_object = [&](NodeId id) { return in(role.granted)(id) || in(role.incomplete)(id); };
  if (is_quorum(membership(), does_not_object, in(role.incomplete))) {
    if (role.phase == Candidate::Phase::pre_vote) {
      change_ = BecomeCandidate{Candidate::Phase::vote};
    } else {
      change_ = BecomeLeader{};
    }
    return;
  }
  const bool is_early_vote = role.phase == Candidate::Phase::vote && is_in_early_election();
  const auto may_grant = [&](NodeId id) {
    return in(role.granted)(id) || (!in(role.refused)(id) && !(is_early_vote && id == early_election_->gone));
  };
  if (is_quorum(membership(), may_grant, in(role.incomplete))) return;
  // No quorum is possible any more. Wait for the next timeout as a follower, which can vote for others.
  change_ = BecomeFollower{std::nullopt, "it cannot win this election"};
  if (is_early_vote) ask_again_early();
}

// P06: an answer counts only for the phase and the term that it was given for. `admit` has compared the term of a vote.
void Core::on(Candidate& role, const Message& message, const PreVote& body) {
  if (role.phase != Candidate::Phase::pre_vote || body.proposed != next(hard_.term)) return;
  if (body.granted && is_in_early_election()) std::erase(role.refused, message.from);  // it was asked again
  count_vote(role, message.from, {.granted = body.granted, .is_incomplete = body.is_incomplete});
}
void Core::on(Candidate& role, const Message& message, const Vote& body) {
  if (role.phase != Candidate::Phase::vote) return;
  count_vote(role, message.from, body);
}

}  // namespace zraft::raft
