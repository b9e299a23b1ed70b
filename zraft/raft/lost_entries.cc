// SPDX-License-Identifier: Apache-2.0
//
// Recovery of a member that has lost acknowledged entries, because its disk dropped its newest writes or its directory
// was restored from an older copy. It may have lost votes too. The loss is detected at the start
// (HardState::is_incomplete), or by a heartbeat, which names the last entry that the member has acknowledged.
//
// 1. The member makes is_incomplete durable. From then on, it neither votes nor campaigns.
// 2. It sends LostEntries to its leader, and nothing else until the leader has answered.
// 3. The leader appends a no-op, the fence, and answers with its index. It sends the lost entries again. Until the
//    fence is committed, it counts the member for no quorum. It gives up the lease that the member has granted.
// 4. When the fence is committed and durable at the member, it votes again. In the current term, it can vote only for
//    the leader.
//
// The fence is newer than all that the member has said before the loss, and a quorum of the others has it. So:
// - An old acknowledgement is for an entry before the fence. It is true again when the member votes.
// - An old vote elects nobody in a later term. Its candidate lacked the fence, and needs one of this quorum too. That
//   one refuses the candidate if it has the fence, and would have refused the fence if it had voted.
// No step depends on a clock, or on the order of messages.
//
// With two voters there is no quorum of the others, and none is needed: the other voter is in every majority, so it has
// every committed entry and knows every elected leader. There, the member counts as usual (quorum.h), unless a
// third voter has only just been removed (Core::may_have_third_voter).
#include <algorithm>

#include "zraft/raft/core.h"

namespace zraft::raft {

// --- the member ---

// True if this log contains what the heartbeat says that it has acknowledged. No leader truncates that in this term.
bool Core::holds(const Heartbeat& body) const {
  if (log_.last().index < body.commit) return false;
  return body.match.index <= log_.base().last.index || log_.term_at(body.match.index) == body.match.term;
}

void Core::notice_loss(Follower& role, const Heartbeat& body) {
  // An old acknowledgement may have misled the leader since its answer, so it is told again.
  role.repair.is_known = false;
  if (hard_.is_incomplete) return;
  hard_.is_incomplete = true;
  save_hard_state();
  tell(Event::Kind::loses_entries, *role.leader, {body.match.term, std::max(body.match.index, body.commit)});
}

// False while the leader would take this member for a complete one.
bool Core::may_confirm(const Follower& role) const { return !hard_.is_incomplete || role.repair.fence; }

void Core::drive_repair(Follower& role) {
  if (!hard_.is_incomplete || !role.leader) return;
  Repair& repair = role.repair;
  if (repair.fence && *repair.fence <= std::min(commit_, promises_.durable())) {
    hard_.is_incomplete = false;
    if (!hard_.vote) hard_.vote = role.leader;
    save_hard_state();
    repair = {};
    return tell(Event::Kind::is_complete_again, {}, log_.last());
  }
  // A request without an answer for this long is lost.
  if (repair.is_known || (repair.attempt && now_ - repair.asked_at < config_.election_timeout)) return;
  if (!repair.attempt) repair.attempt = random_.next();
  repair.asked_at = now_;
  send(*role.leader, LostEntries{.attempt = *repair.attempt, .last = log_.last()});
}

// --- the leader ---

void Core::on(Leader& role, const Message& message, const LostEntries& body) {
  Progress* progress = role.progresses.find(message.from);
  // With a fence, the successor that campaigns would have the shorter log. The member repeats its request.
  if (progress == nullptr || (role.handover && role.handover->is_told)) return;
  progress->on_answer(now_);
  const Position agreed = log_.last_with_term_at_most(body.last.term, body.last.index);
  if (agreed.index < progress->match()) tell(Event::Kind::sends_again, message.from, agreed);
  if (progress->attempt() != body.attempt) {
    append_own(EntryType::noop, {});
    progress->set_fence(body.attempt, log_.last().index);
  }
  progress->on_lost_entries(std::min(agreed.index, progress->fence() - 1), now_);
  progress->set_term_max(body.last.term);
  send(message.from, ReadIndex{.attempt = body.attempt, .index = progress->fence()});
}

}  // namespace zraft::raft
