// SPDX-License-Identifier: Apache-2.0
//
// See removal_probe.h. Like Core::finds_itself_removed(), the probe accepts a notice of removal only after it has heard
// no leader for a long time.
#include "zraft/host/members/removal_probe.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "zraft/raft/lineage.h"

namespace zraft::host {
namespace {

// After a notice of removal, the member counts as removed if it hears no leader for this many election timeouts.
constexpr std::int64_t timeouts_until_removed = 10;
// The longest pause between two probes, in election timeouts. The pause is long because each probe keeps an idle group
// from quiescing for a few timeouts.
constexpr std::int64_t timeouts_between_asks_max = 32;

// A membership index beyond any real one. With this index, the sender of a pre-vote request seems to know a newer
// membership than the leader. So the leader does not reply that the sender was removed.
constexpr raft::Index future_membership{UINT64_MAX};

// Wakes `other` with a pre-vote request. The request has no term, because a failed member's term may not be durable.
void ask_for_leader(node::Transport& transport, raft::NodeId self, raft::NodeId other, raft::Index membership) {
  if (other == self) return;
  transport.send(
      {.from = self, .to = other, .body = raft::RequestPreVote{.proposed = {}, .last = {}, .membership = membership}});
}

}  // namespace

void wake_others(node::Transport& transport, raft::NodeId self, const raft::Membership& membership) {
  for (const raft::Member& member : membership.members) ask_for_leader(transport, self, member.id, future_membership);
}

RemovalProbe::RemovalProbe(node::Loop& loop, node::Transport& transport, raft::NodeId self,
                           raft::LogWindow::Placed newest, Duration election_timeout, std::function<void()> removed)
    : loop_(loop),
      transport_(transport),
      self_(self),
      newest_(std::move(newest)),
      election_timeout_(election_timeout),
      removed_(std::move(removed)),
      leader_heard_(loop.now()),
      pause_(election_timeout) {
  if (is_joining()) return;
  ask();
  check_after(pause_);
}

// True if it is possible that the group has not added this member yet. The probe then sends nothing, because the group
// would wrongly reply that the member was removed.
bool RemovalProbe::is_joining() const {
  return membership().find(self_) == nullptr && !raft::was_removed(membership(), self_);
}

void RemovalProbe::receive(const raft::Message& message) {
  if (raft::is_of_leader(message)) {
    leader_heard_ = loop_.now();
    leader_ = message.from;
    notified_at_.reset();
  }
  const auto* const removal = std::get_if<raft::Removed>(&message.body);
  if (removal == nullptr || removal->membership < newest_.index || is_joining() || notified_at_) return;
  notified_at_ = loop_.now();
  check_after(election_timeout_);
}

void RemovalProbe::ask() {
  for (const raft::Member& member : membership().members) ask_for_leader(transport_, self_, member.id, newest_.index);
  if (leader_ && membership().find(*leader_) == nullptr) ask_for_leader(transport_, self_, *leader_, newest_.index);
}

void RemovalProbe::check_after(Duration pause) {
  loop_.cancel(timer_);
  timer_ = loop_.wake_at(loop_.now() + pause, [this] { check(); });
}

// Calls `removed_` if a notice of removal is old enough and no leader was heard since. Otherwise probes the other
// members while no leader is heard. A notice may be forged, so while one is pending, the probe repeats every election
// timeout. That wakes the leader, whose heartbeats cancel a false notice.
void RemovalProbe::check() {
  if (notified_at_ && election_timeout_ * timeouts_until_removed <= loop_.now() - *notified_at_) return removed_();
  if (election_timeout_ <= loop_.now() - leader_heard_) ask();
  pause_ = std::min(pause_ * 2, election_timeout_ * timeouts_between_asks_max);
  check_after(notified_at_ ? election_timeout_ : pause_);
}

}  // namespace zraft::host
