// SPDX-License-Identifier: Apache-2.0
//
// See handover.h.
#include "zraft/host/handover.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace zraft::host {
namespace {

constexpr Duration check_interval = Duration::milliseconds(1);

// The core takes a member for alive until an election timeout has passed. In a rolling restart, the one that has just
// stopped must not be chosen. Nothing: the core chooses.
std::optional<raft::NodeId> successor_in(Group& group) {
  const raft::Core& core = group.node().core();
  const auto is_reached = [&](raft::NodeId id) {
    return id == core.config().self || group.transport().reached_since(id).has_value();
  };
  return std::ranges::all_of(core.membership().voters, is_reached) ? std::nullopt : core.successor(is_reached);
}

}  // namespace

void Handover::start(const std::vector<directories::PeerKey>& led) {
  for (const directories::PeerKey& key : led) {
    Group* const group = find_(key);
    if (group == nullptr || group->node().core().membership().voters.size() < 2) continue;
    left_.insert(key);
    const auto target = successor_in(*group);
    group->node().transfer(target, deadline_, [this, key, life = lifetime_.watch()](const node::Reply& reply) {
      if (!life.is_over() && reply.error.code != Code::ok) given_up_.insert(key);
    });
  }
  timer_ = loop_.wake_at(loop_.now(), [this] { look(); });
}

// True when there is nothing left to do: the transfer failed, or another member leads, and this one can redirect its
// clients and has answered all their requests.
bool Handover::is_over(directories::PeerKey key) const {
  const Group* const group = find_(key);
  if (group == nullptr || group->node().stopped() || given_up_.contains(key)) return true;
  const raft::Core& core = group->node().core();
  return !core.is_leader() && core.leader() && !group->node().has_accepted();
}

void Handover::look() {
  std::erase_if(left_, [this](directories::PeerKey key) { return is_over(key); });
  if (left_.empty() || deadline_ <= loop_.now()) return std::exchange(done_, nullptr)();
  timer_ = loop_.wake_at(loop_.now() + check_interval, [this] { look(); });
}

}  // namespace zraft::host
