// SPDX-License-Identifier: Apache-2.0
//
// See leader_balancer.h. Each transfer goes to a node that leads at least two groups fewer, so balancing terminates.
#include "zraft/host/leader_balancer.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/host/group.h"

namespace zraft::host {
namespace {

constexpr Duration balancing_interval_min = Duration::seconds(1);
constexpr Duration pause_after_failed_transfer = Duration::seconds(60);
// A node transfers leaderships only to a node that leads fewer than 15/16 as many groups.
constexpr std::uint32_t tolerated_part = 16;
// One balancing step moves only 1/16 of the difference between the leader counts of two nodes. A larger step could
// overshoot, because several nodes may choose the same target before it reports its new count.
constexpr std::size_t steps_for_gap = 16;
constexpr std::size_t transfers_in_step_max = 16;
constexpr std::size_t members_in_step_max = 256;

bool is_clearly_less(std::uint32_t other, std::uint32_t own) {
  return other < own && own - other > std::max<std::uint32_t>(own / tolerated_part, 1);
}

// True if the balancer may transfer this group's leadership. Groups before version 14 are left alone. Their leader
// cannot tell whether a client has chosen it, so the balancer could undo the client's choice.
bool may_move(Group& group) {
  const raft::Core& core = group.node().core();
  const auto* const role = std::get_if<raft::Leader>(&core.role());
  const raft::Membership& membership = core.membership();
  return role != nullptr && group.counted_leader().is_counted() && !role->handover &&
         group.node().choice() == node::Node::Choice::none && group.shared_machine()->version() >= versions::v14 &&
         membership.is_voter(core.config().self) && !membership.is_joint() && membership.promoting.empty() &&
         core.log().membership_index() <= core.commit();
}

// True if the follower could take over as the leader at once. Only such a follower is chosen for a transfer, because
// the group accepts no writes until the transfer ends.
bool is_up_to_date(const raft::Core& core, const raft::Progress& progress) {
  return progress.state() == raft::Progress::State::replicate && core.commit() <= progress.match() &&
         !progress.is_full() && (core.is_quiesced() || progress.pace().keeps_up());
}

}  // namespace

void CountedLeader::update() {
  using Choice = node::Node::Choice;
  const node::Node& node = group_.node();
  if (group_.entry().group == roles::roles_group || node.stopped()) return set(false);
  const bool leads = node.core().is_leader();
  has_left_on_request_ = !leads && (has_left_on_request_ || node.choice() == Choice::other_member);
  if (!has_left_on_request_ && node.choice() != Choice::this_member) set(leads);
}

void CountedLeader::set(bool counts) {
  if (std::exchange(is_counted_, counts) == counts) return;
  counts ? ++shard_.host.leaders->groups : --shard_.host.leaders->groups;
}

void CountedLeader::on_handover(raft::NodeId target) {
  const raft::Core& core = group_.node().core();
  const raft::Member* const own = core.membership().find(core.config().self);
  const raft::Member* const other = core.membership().find(target);
  if (requests_ > 0 || own == nullptr || other == nullptr || own->priority < other->priority) return;
  shard_.host.leaders->paused_until = shard_.loop.now() + LeaderBalancer::pause_after_trouble;
}

std::optional<std::uint32_t> LeaderBalancer::count() const {
  const LeaderCount& own = *shard_.host.leaders;
  const bool takes_part = shard_.options.balance_leaders && own.paused_until.load() <= shard_.loop.now();
  return takes_part ? std::optional(own.groups.load()) : std::nullopt;
}

// Returns true if this shard may transfer leaderships now. Only one shard of a node may do so in each interval, so that
// the hosts can exchange their new leader counts before the next transfers.
bool LeaderBalancer::claim_step(Instant seen) {
  return shard_.host.leaders->next_step.compare_exchange_strong(seen, next_check_);
}

void LeaderBalancer::on_beat() {
  std::uint32_t own = count().value_or(0);
  const Instant next_step = shard_.host.leaders->next_step;
  if (own < 2 || shard_.loop.now() < std::max(next_check_, next_step) || members_.empty()) return;
  next_check_ = shard_.loop.now() + std::max(balancing_interval_min, shard_.options.election_timeout);
  Counts counts = shard_.mesh->leader_counts();
  std::erase_if(counts, [own](const auto& other) { return !is_clearly_less(other.second, own); });
  if (counts.empty()) return;
  const std::size_t gap = own - std::ranges::min_element(counts, {}, &Counts::value_type::second)->second;
  const auto wanted = std::clamp<std::size_t>(gap / steps_for_gap, 1, transfers_in_step_max);
  for (std::size_t seen = 0, moved = 0; moved < wanted && seen < std::min(members_.size(), members_in_step_max);
       ++seen) {
    Group* const group = members_[next_member_++ % members_.size()].second;
    const std::optional<Target> target = may_move(*group) ? target_for(*group, counts) : std::nullopt;
    if (!target || !is_clearly_less(target->node->second, own)) continue;
    if (moved++ == 0 && !claim_step(next_step)) return;
    hand_over(*group, target->member);
    ++target->node->second;
    --own;
  }
}

std::optional<LeaderBalancer::Target> LeaderBalancer::target_for(Group& group, Counts& counts) const {
  const raft::Core& core = group.node().core();
  const auto priority = core.membership().find(core.config().self)->priority;
  std::optional<Target> best;
  for (const raft::Progress& progress : std::get<raft::Leader>(core.role()).progresses) {
    const raft::NodeId id = progress.id();
    const raft::Member& member = *core.membership().find(id);
    const std::optional<Instant> since = group.transport().reached_since(id);
    if (member.priority != priority || !since || shard_.loop.now() - *since < reached_for) continue;
    if (!is_up_to_date(core, progress) || !core.successor([id](raft::NodeId any) { return any == id; })) continue;
    const auto peer = net::parse_peer(member.peer);
    const auto node = peer ? counts.find(peer->address) : counts.end();
    if (node != counts.end() && (!best || node->second < best->node->second)) best = {.member = id, .node = node};
  }
  return best;
}

void LeaderBalancer::hand_over(Group& group, raft::NodeId target) {
  shard_.say(LogLevel::info, group.entry(), " leads too many groups, so " + group.peer_of(target) + " gets this one");
  const Instant deadline = shard_.loop.now() + (shard_.options.election_timeout * 2);
  group.transfer(target, /*is_chosen=*/false, deadline, while_alive(shard_.lifetime, [this](const node::Reply& reply) {
                   if (reply.error.code == Code::timeout) next_check_ = shard_.loop.now() + pause_after_failed_transfer;
                 }));
}

}  // namespace zraft::host
