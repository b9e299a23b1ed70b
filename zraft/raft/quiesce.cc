// SPDX-License-Identifier: Apache-2.0
//
// Quiescence: an idle group sends no messages and needs no timers.
// 1. The group was idle for Config::quiesce_after, and every member that the leader hears has all entries. The leader
//    marks its heartbeats as possibly the last ones.
// 2. Each follower in the same state agrees, and stops its election timer.
// 3. When all members that the leader hears have agreed, and form a quorum with it, the leader stops its heartbeats.
//
// Meanwhile the caller monitors the processes of the members, once for all groups of two hosts (Wake in input.h). Any
// activity wakes the group.
//
// This is safe because the rules for votes and commits do not change. The worst case is an unnecessary or a late
// election. A lease needs answered heartbeats, so an idle group has none. A member can remain idle by mistake, for
// example because a message was lost. It wakes at the next request, and then asks its leader for a heartbeat or
// campaigns. A member that was away wakes the group when its own timer expires (Core::look_for_leader).
//
// An alternative is one message between two hosts for the heartbeats of all groups. Each group would still cost some
// work at every interval; ten thousand idle groups would need a whole core.
#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/raft/core.h"
#include "zraft/raft/quorum.h"

namespace zraft::raft {

// Ticks and reports about earlier outputs are not activity.
bool Core::disturbs(const Input& input) const {
  const auto* receive = std::get_if<Receive>(&input);
  if (receive == nullptr) {
    return !std::holds_alternative<Tick>(input) && !std::holds_alternative<Written>(input) &&
           !std::holds_alternative<Applied>(input) && !std::holds_alternative<SnapshotSaved>(input) &&
           !std::holds_alternative<FreeLog>(input) && !std::holds_alternative<Heard>(input) &&
           !std::holds_alternative<OldLog>(input);
  }
  const auto* reply = std::get_if<HeartbeatReply>(&receive->message.body);
  if (reply == nullptr) return true;
  // An awake leader receives these replies all the time. A quiesced leader is not woken by a late reply that agrees.
  return is_quiesced_ && !reply->quiesces;
}

void Core::wake(const Input& input) {
  is_quiesced_ = false;
  tell(Event::Kind::wakes);
  if (auto* role = std::get_if<Leader>(&role_)) {
    role->heartbeat_due = now_;
    return;
  }
  arm_election();
  // The election timeout begins now. After the loss of a process, the time since the leader was last heard counts too.
  if (std::holds_alternative<Wake>(input) || std::holds_alternative<Gone>(input)) {
    const Duration waited = std::min(now_ - leader_heard_, config_.election_timeout);
    election_due_ = election_due_ - waited;
  }
  const auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || !follower->leader) return;
  const auto* receive = std::get_if<Receive>(&input);
  if (receive != nullptr && receive->message.from == *follower->leader) return;
  // The leader may still be quiesced, so this message wakes it.
  send(*follower->leader, reply_to({}));
}

void Core::on(const Wake&) {}

void Core::on(const Heard& input) {
  for (const auto& [member, when] : input.members) {
    CHECK(when <= now_, "a member was heard in the future");
    if (auto* role = std::get_if<Leader>(&role_)) {
      Progress* progress = role->progresses.find(member);
      if (progress != nullptr && progress->heard() < when) progress->on_heard(when);
    } else if (leader() == member) {
      leader_heard_ = std::max(leader_heard_, when);
    }
  }
}

// --- the leader ---

bool Core::is_away(const Progress& progress) const { return config_.election_timeout <= now_ - progress.heard(); }

bool Core::may_quiesce(const Leader& role) const {
  if (config_.quiesce_after <= Duration{} || now_ - role.disturbed < config_.quiesce_after) return false;
  const Index last = log_.last().index;
  if (commit_ != last || applied_ != last || promises_.durable() != last) return false;
  const bool is_settled = !membership().is_joint() && membership().promoting.empty() &&
                          membership().is_voter(config_.self) && !role.change && !role.handover;
  if (!is_settled || role.reads.size() > 0) return false;
  const auto best = successor();
  if (best && membership().find(config_.self)->priority < membership().find(*best)->priority) return false;
  return std::ranges::all_of(role.progresses, [&](const Progress& progress) {
    return is_away(progress) || (progress.state() == Progress::State::replicate && progress.match() == last);
  });
}

void Core::try_to_quiesce(Leader& role) {
  if (!may_quiesce(role)) return;
  const auto agrees = [&role](NodeId id) { return std::ranges::find(role.agreed, id) != role.agreed.end(); };
  // A member whose process is lost does not have to agree. The caller wakes the group when the process returns.
  const bool is_waited_for = std::ranges::any_of(role.progresses, [&](const Progress& progress) {
    return !is_away(progress) && !agrees(progress.id());
  });
  if (is_waited_for || !is_quorum(membership(), [&](NodeId id) { return id == config_.self || agrees(id); })) return;
  quiesce();
}

void Core::quiesce() {
  is_quiesced_ = true;
  tell(Event::Kind::quiesces);
}

// Only answers to heartbeats that were sent after the last activity count.
void Core::take_agreement(Leader& role, NodeId member, Instant sent) {
  if (sent <= role.disturbed) return;
  if (std::ranges::find(role.agreed, member) == role.agreed.end()) role.agreed.push_back(member);
  try_to_quiesce(role);
}

// --- the follower ---

bool Core::agrees_to_quiesce(const Follower& role, const Heartbeat& body) const {
  if (out_.needs_snapshot) return false;  // the leader must still learn that this member has room again
  const Index last = log_.last().index;
  return body.may_quiesce && !is_removed_ && !hard_.is_incomplete && body.commit == last && commit_ == last &&
         applied_ == last && promises_.durable() == last && role.reads.empty() && role.asked.empty();
}

}  // namespace zraft::raft
