// SPDX-License-Identifier: Apache-2.0
//
// An early election does not wait for the timers. A member begins one when it has reason to think that nobody leads:
// - its leader's process seems gone (Gone), or its leader asks for pre-votes;
// - it has just started, and all other voters look for a leader too (LookForLeader);
// - it was the leader until a follower reported a later term.
// For one election timeout, or until it hears a leader, the member then does not refuse candidates to protect a leader.
//
// Each reason may be false, and safety does not rest on them. The rules for votes stay the same, and a member that has
// promised a lease keeps waiting. A leader that a majority still hears stays, because that majority refuses pre-votes.
//
// Random timeouts cannot prevent split votes here, so the voters have a fixed ranking, with the most up-to-date log
// first. All voters request pre-votes at once. A voter gives up when a better voter requests one, and refuses a worse
// voter. So only the best voter requests votes. If a message is lost, the timers decide as usual.
#include <algorithm>
#include <tuple>
#include <vector>

#include "zraft/raft/core.h"

namespace zraft::raft {
namespace {

// The core also builds with MinGW's GCC 12, which lacks std::ranges::contains.
bool is_among(const std::vector<NodeId>& ids, NodeId id) { return std::ranges::find(ids, id) != ids.end(); }

}  // namespace

bool Core::is_in_early_election() const { return early_election_ && now_ < early_election_->end; }

bool Core::competes_early() const { return is_in_early_election() && early_election_->competes && can_campaign(); }

// Begins an election without waiting for the election timeout. Does nothing and returns false while a leader's lease
// may still last, because this member has promised to elect no other leader during the lease (thesis 6.4.1).
bool Core::begin_early_election(NodeId gone) {
  if (now_ < config_.promised_until || (config_.lease_reads && is_protecting_leader())) return false;
  early_election_ = {.gone = gone, .end = now_ + config_.election_timeout};
  return true;
}

void Core::on(const Gone& input) {
  auto* const role = std::get_if<Follower>(&role_);
  if (role == nullptr || role->leader != input.member || !begin_early_election(input.member)) return;
  tell(Event::Kind::finds_leader_gone, input.member);
  on(*role, Tick{});
}

void Core::on(const LookForLeader& /*input*/) {
  if (has_had_leader_) return;
  if (!leaderless_voters_) leaderless_voters_.emplace();
  look_for_leader();
}

// Notes that `voter` has no leader. Also repeats this member's question to `voter` about who leads, because `voter` may
// have been down when the question was first sent.
void Core::note_leaderless(NodeId voter) {
  if (!leaderless_voters_ || !membership().is_voter(voter) || is_among(*leaderless_voters_, voter)) return;
  leaderless_voters_->push_back(voter);
  if (const auto request = request_for_leader()) send(voter, *request);
  const auto may_lead = [this](const Member& member) {
    return member.id != config_.self && membership().is_voter(member.id) && !is_among(*leaderless_voters_, member.id);
  };
  if (std::ranges::none_of(membership().members, may_lead) && begin_early_election({})) leaderless_voters_.reset();
}

// True if this member is a better candidate than `rival`: by its last entry, then by priority, then by a hash. Two
// members with the same last entry know the same priorities, so they agree on the result. The hash differs in each
// group, which spreads the leaders of many groups over the nodes.
bool Core::is_better_than(NodeId rival, const RequestPreVote& request) const {
  const auto rank = [this](NodeId id, Position last) {
    const Member* const member = membership().find(id);
    const std::uint64_t lot = Random(Random(config_.group.value).next() ^ id.value).next();
    return std::tuple(last, member == nullptr ? 0 : member->priority, lot, id);
  };
  return request.proposed == Term{} || rank(rival, request.last) < rank(config_.self, log_.last());
}

// Called when `rival` requests a pre-vote, or asks who leads. Returns true if this member is in an early election (one
// that skips the timeout) and is the better candidate, so that it campaigns instead of `rival`.
bool Core::compete_with(NodeId rival, const RequestPreVote& request) {
  if (!competes_early()) return false;
  const auto* const role = std::get_if<Candidate>(&role_);
  const bool asks_for_pre_votes = role != nullptr && role->phase == Candidate::Phase::pre_vote;
  if (!is_better_than(rival, request)) {
    early_election_->competes = false;
    if (asks_for_pre_votes) change_ = BecomeFollower{.leader = std::nullopt, .why = "a better voter campaigns"};
    return false;
  }
  if (role == nullptr) ask_again_early();
  // Ask the rival for its pre-vote again. It may have refused the first request because it still believed in the old
  // leader.
  if (asks_for_pre_votes && !is_among(role->granted, rival)) send(rival, request_for_pre_vote());
  return true;
}

void Core::ask_again_early() {
  if (competes_early()) change_ = BecomeCandidate{.phase = Candidate::Phase::pre_vote};
}

// Called when this member becomes the leader or follows a leader.
void Core::end_early_election() {
  early_election_.reset();
  leaderless_voters_.reset();
}

}  // namespace zraft::raft
