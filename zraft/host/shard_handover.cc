// SPDX-License-Identifier: Apache-2.0
//
// Hands the leadership of all groups on this host to other members before the host stops (thesis 3.10). Clients then
// need not wait for an election, and this host answers the requests that it has accepted. A group stays as it is if no
// member can take over, or if the transfer does not finish in time.
#include <algorithm>
#include <optional>
#include <utility>

#include "zraft/host/shard.h"

namespace zraft::host {
namespace {

constexpr Duration check_interval = Duration::milliseconds(1);

// Chooses a reachable member as the next leader. If all voters are reachable, returns nullopt to let the Raft core
// choose. The core cannot choose in general, because it considers a member alive for an election timeout after the
// member's last message. In a rolling restart, the core could pick the member that has just stopped.
std::optional<raft::NodeId> successor_in(Group& group) {
  const raft::Core& core = group.node().core();
  const auto is_reached = [&](raft::NodeId id) {
    return id == core.config().self || group.transport().reached_since(id).has_value();
  };
  return std::ranges::all_of(core.membership().voters, is_reached) ? std::nullopt : core.successor(is_reached);
}

struct Handover {
  ShardContext& shard;
  MemberTable& members;
  Instant deadline;
  node::Task done;
  std::set<directories::PeerKey> left = {};  // members whose transfer has neither finished nor failed
};

// True if the leadership transfer is complete: the local member `group` knows the new leader, and has answered all
// requests that it had accepted. Also true if `group` is null or has stopped.
bool is_handed_over(const Group* group) {
  if (group == nullptr || group->node().stopped()) return true;
  const raft::Core& core = group->node().core();
  return !core.is_leader() && core.leader() && !group->node().has_accepted();
}

void check_after(Duration pause, const std::shared_ptr<Handover>& handover) {
  const auto check = [handover] {
    std::erase_if(handover->left,
                  [&](directories::PeerKey key) { return is_handed_over(handover->members.running(key)); });
    const bool is_over = handover->left.empty() || handover->deadline <= handover->shard.loop.now();
    is_over ? handover->done() : check_after(check_interval, handover);
  };
  handover->shard.loop.wake_at(handover->shard.loop.now() + pause, while_alive(handover->shard.lifetime, check));
}

}  // namespace

void Shard::hand_over(Instant deadline, node::Task done) {
  const auto handover = std::make_shared<Handover>(Handover{context_, members_, deadline, std::move(done)});
  for (const auto& [key, group] : peers()) {
    if (!group->node().core().is_leader() || group->node().core().membership().voters.size() < 2) continue;
    handover->left.insert(key);
    group->node().transfer(successor_in(*group), deadline, [handover, key = key](const node::Reply& reply) {
      if (reply.error.code != Code::ok) handover->left.erase(key);
    });
  }
  check_after({}, handover);
}

}  // namespace zraft::host
