// SPDX-License-Identifier: Apache-2.0
//
// Handover (thesis 3.10): the leader accepts no more proposals, brings the target up to date, and asks it to campaign.
// A leader hands over on request, to a member with a higher priority, and when it cannot serve clients. The target must
// be able to serve them: a complete log is of no use to clients while the state machine replays it, or hangs.
#include <algorithm>
#include <tuple>

#include "zraft/raft/core.h"

namespace zraft::raft {
namespace {

constexpr std::int64_t timeouts_without_service = 4;  // election timeouts after which a stuck leader hands over

}  // namespace

bool Core::can_serve(const Progress& progress) const { return can_vote(progress) && progress.pace().keeps_up(); }

// True if this leader's state machine is far behind another voter's, for example because it hangs. The lag is how long
// this machine has been trying to reach an index that the fastest machine had already applied (pace.h). The allowed lag
// is halved if reaching the previous such index was slow too. Otherwise a steadily slow machine might go unnoticed,
// because its node refuses writes to keep the lag short.
bool Core::is_late(const Leader& role) const {
  const Duration time_limit = config_.election_timeout * timeouts_without_service;
  return (role.pace.was_slow() ? time_limit / 2 : time_limit) <= role.pace.lag(now_);
}

// Chooses the voter to hand over to. The criteria, most important first: can_serve(), a log that is not full, a higher
// priority, a longer log. A voter with priority 0 is chosen only if this leader's state machine lags (is_late).
// The chosen voter may fail can_serve(), for example just after the group was idle. drive_handover() then waits.
std::optional<NodeId> Core::successor(const std::function<bool(NodeId)>& is_allowed) const {
  const auto* role = std::get_if<Leader>(&role_);
  if (role == nullptr) return std::nullopt;
  const Progress* best = nullptr;
  const auto rank = [&](const Progress& one) {
    return std::tuple(can_serve(one), !one.is_full(), membership().find(one.id())->priority, one.match());
  };
  for (const Progress& progress : role->progresses) {
    if (!std::ranges::binary_search(membership().voters, progress.id())) continue;
    if (is_away(progress) || progress.match() == Index{} || (is_allowed && !is_allowed(progress.id()))) continue;
    if (membership().find(progress.id())->priority == 0 && !is_late(*role)) continue;
    if (best == nullptr || rank(*best) < rank(progress)) best = &progress;
  }
  return best == nullptr ? std::nullopt : std::optional(best->id());
}

void Core::on(const Transfer& input) {
  auto* role = std::get_if<Leader>(&role_);
  const auto refuse = [&](Code code) { out_.answers.emplace_back(Refused{input.id, code, leader()}); };
  if (role == nullptr) return refuse(Code::not_leader);
  if (role->handover) return refuse(Code::busy);
  const auto target = input.target ? input.target : successor();
  // The target must be another voter, or the handover would block writes in vain (P70 in test/pitfalls.md).
  const bool can_lead = target && *target != config_.self && std::ranges::binary_search(membership().voters, *target);
  if (!can_lead) return refuse(input.target ? Code::bad_request : Code::timeout);
  hand_over(*role, {.target = *target, .id = input.id, .is_named = input.target.has_value()});
}

void Core::hand_over(Leader& role, Handover handover) {
  handover.end = now_ + config_.election_timeout;
  role.handover = handover;
  tell(Event::Kind::hands_over, handover.target);
  // can_serve() may be false only because this leader is new or was idle, and has no recent answer from the target. A
  // heartbeat gets such an answer now.
  if (!can_serve(*role.progresses.find(handover.target))) role.heartbeat_wanted = true;
  drive_handover(role);
}

// Thesis 3.10: when the target has the whole log, the leader asks it to campaign at once. The message may be lost, so
// it is repeated.
void Core::drive_handover(Leader& role) {
  if (!role.handover) return;
  Handover& handover = *role.handover;
  const Progress* target = role.progresses.find(handover.target);
  const bool is_possible = target != nullptr && std::ranges::binary_search(membership().voters, handover.target);
  if (!is_possible || handover.end <= now_) {
    tell(Event::Kind::keeps_leading, handover.target);
    if (handover.id) out_.answers.emplace_back(Refused{*handover.id, Code::timeout, config_.self});
    role.handover.reset();
    role.handover_pause = now_ + config_.election_timeout * 10;
    return;
  }
  if (!can_serve(*target)) {
    const auto other = handover.is_named ? std::nullopt : successor();
    if (!other || !can_serve(*role.progresses.find(*other))) return;
    handover.target = *other;
    target = role.progresses.find(*other);
    tell(Event::Kind::hands_over, *other);
  }
  if (target->match() < log_.last().index) return;
  handover.is_told = true;
  role.lease_is_void = true;
  send(handover.target, TimeoutNow{target->pace().applied()});
}

// Hands over the leadership on this leader's own initiative, in three cases:
// - Its log has been full for four election timeouts, for example because it cannot write snapshots.
// - Its state machine has lagged for that long behind the state machine of another voter.
// - A voter with a higher priority is up to date.
void Core::give_way(Leader& role, const Tick& tick) {
  // Restart the measurement of the lag while a long query runs. The query keeps the state machine from applying
  // entries, and the machine needs time to catch up afterwards.
  if (tick.runs_long_query) role.pace = {};
  role.pace.note(applied_, role.front, now_, config_.election_timeout);
  if (role.handover || now_ < role.handover_pause || !membership().is_voter(config_.self)) return;
  const auto best = successor();
  if (!best) return;
  const Progress& progress = *role.progresses.find(*best);
  if (!can_serve(progress) || progress.is_full()) return;
  const Duration time_limit = config_.election_timeout * timeouts_without_service;
  const bool is_full = role.full_since && time_limit <= now_ - *role.full_since;
  const bool is_preferred = membership().find(config_.self)->priority < membership().find(*best)->priority &&
                            log_.membership_index() <= commit_ && !membership().is_joint() &&
                            progress.state() == Progress::State::replicate && commit_ <= progress.match();
  if (is_full || is_late(role) || is_preferred) hand_over(role, {.target = *best, .is_named = is_preferred});
}

// Hands over if the leader's disk stalls, because a leader must store a write before it answers. All of these must
// hold:
// - The leader has waited for its disk for an election timeout.
// - The other voters have committed entries that the leader has not stored, so their disks work.
// - The leader has lagged for half an election timeout. This prevents endless handovers when all disks are slow.
void Core::leave_stalled_disk(Leader& role) {
  if (role.handover || disk_answers() || commit_ <= promises_.durable()) return;
  if (role.pace.lag(now_) < config_.election_timeout / 2) return;
  const auto best = successor();
  if (best && can_serve(*role.progresses.find(*best))) hand_over(role, {.target = *best});
}

// Answers the requests that are waiting when the leader steps down.
void Core::leave_office(Leader& role) {
  if (role.change) out_.answers.emplace_back(Refused{*role.change, Code::leader_changed, std::nullopt});
  if (!role.handover || !role.handover->id) return;
  if (role.handover->is_told) {
    out_.answers.emplace_back(Completed{*role.handover->id});
  } else {
    out_.answers.emplace_back(Refused{*role.handover->id, Code::leader_changed, std::nullopt});
  }
}

// Obeys only the leader that this member follows; admit() has already checked the term (P72 in test/pitfalls.md). Skips
// the pre-vote, because the other voters still hear the leader and would refuse it (P73).
void Core::on(Follower& role, const Message& message, const TimeoutNow& body) {
  const bool may_stand = !is_removed_ && !hard_.is_incomplete && membership().is_voter(config_.self) && disk_answers();
  if (role.leader != message.from || !may_stand || applied_ < body.applied) return;
  change_ = BecomeCandidate{.phase = Candidate::Phase::vote, .is_transfer = true};
}

}  // namespace zraft::raft
