// SPDX-License-Identifier: Apache-2.0
//
// See removal_probe.h. Like Core::finds_itself_removed(), it believes a removal only after a long time without a
// leader.
#include "zraft/host/members/removal_probe.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "zraft/raft/lineage.h"

namespace zraft::host {
namespace {

constexpr std::int64_t timeouts_until_removed = 10;     // without a leader
constexpr std::int64_t timeouts_between_asks_max = 32;  // each request keeps an idle group awake for a few

// No leader says that the sender was removed if it names this membership.
constexpr raft::Index future_membership{UINT64_MAX};

// The term of a failed member may not be durable, so the request names none.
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
  look_after(pause_);
}

// The group may not have added this member yet, and would then say that it was removed.
bool RemovalProbe::is_joining() const {
  return membership().find(self_) == nullptr && !raft::was_removed(membership(), self_);
}

void RemovalProbe::receive(const raft::Message& message) {
  if (raft::is_of_leader(message)) {
    leader_heard_ = loop_.now();
    leader_ = message.from;
    told_.reset();
  }
  const auto* const removal = std::get_if<raft::Removed>(&message.body);
  if (removal == nullptr || removal->membership < newest_.index || is_joining() || told_) return;
  told_ = loop_.now();
  look_after(election_timeout_);
}

void RemovalProbe::ask() {
  for (const raft::Member& member : membership().members) ask_for_leader(transport_, self_, member.id, newest_.index);
  if (leader_ && membership().find(*leader_) == nullptr) ask_for_leader(transport_, self_, *leader_, newest_.index);
}

void RemovalProbe::look_after(Duration pause) {
  loop_.cancel(timer_);
  timer_ = loop_.wake_at(loop_.now() + pause, [this] { look(); });
}

// A removal may be forged. So the leader is woken in each timeout, and refutes it with its heartbeats.
void RemovalProbe::look() {
  if (told_ && election_timeout_ * timeouts_until_removed <= loop_.now() - *told_) return removed_();
  if (election_timeout_ <= loop_.now() - leader_heard_) ask();
  pause_ = std::min(pause_ * 2, election_timeout_ * timeouts_between_asks_max);
  look_after(told_ ? election_timeout_ : pause_);
}

}  // namespace zraft::host
