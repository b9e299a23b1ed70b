// SPDX-License-Identifier: Apache-2.0
//
// See spares.h.
#include "zraft/host/forming/spares.h"

#include <algorithm>
#include <utility>

#include "zraft/admin/change_plan.h"
#include "zraft/host/forming/forming.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"

namespace zraft::host {
namespace {

constexpr Duration spare_round_max = Duration::seconds(5);
constexpr std::size_t spare_warnings_max = 64;
constexpr std::size_t changing_max = 16;  // the limit on groups that change at the same time

}  // namespace

std::set<raft::NodeId> silent_members(const net::PeerStatus& leader, Duration election_timeout) {
  std::set<raft::NodeId> silent;
  for (const net::FollowerStatus& follower : leader.followers) {
    const bool is_idle = follower.is_replicating && follower.match == leader.last &&
                         std::ranges::count(leader.contacts, follower.id, &net::Contact::id) != 0;
    if (!is_idle && Duration::milliseconds(follower.heard_ms) >= election_timeout) silent.insert(follower.id);
  }
  return silent;
}

Replacement next_replacement(const net::PeerStatus& leader, raft::NodeId dead, const std::set<raft::NodeId>& silent,
                             const std::vector<std::string>& spares) {
  const raft::Membership& now = leader.membership;
  const auto heard = std::ranges::count_if(now.voters, [&silent](raft::NodeId id) { return !silent.contains(id); });
  const bool is_settled = !now.is_joint() && leader.membership_index <= leader.commit;
  if (!is_settled || heard <= std::ssize(now.voters) / 2) return {};
  Replacement next;
  std::vector<std::string> unlisted;
  for (const std::string& spare : spares) {
    const auto member =
        std::ranges::find(now.members, net::name_in(spare), [](auto& one) { return net::name_in(one.peer); });
    if (member != now.members.end() && now.is_voter(member->id) && member->id != dead) continue;
    if (member == now.members.end()) {
      unlisted.push_back(spare);
      continue;
    }
    if (silent.contains(member->id)) {
      next.to_add.push_back(member->peer);
      continue;
    }
    raft::Membership wanted = now;
    std::ranges::replace(wanted.voters, dead, member->id);
    std::ranges::sort(wanted.voters);
    wanted.promoting.clear();
    std::ranges::find(wanted.members, member->id, &raft::Member::id)->priority = now.find(dead)->priority;
    std::erase_if(wanted.members, [dead](const raft::Member& one) { return one.id == dead; });
    next.wanted.push_back(std::move(wanted));
  }
  next.to_add.insert(next.to_add.end(), unlisted.begin(), unlisted.end());
  return next;
}

Spares::Spares(const HostParts& parts) : parts_(parts) {
  timer_ = loop_.wake_at(loop_.now(), [this] { poll(); });
}

// Looks for the groups that this host leads and that have a silent member. First forgets each group that the previous
// poll did not find, because that group no longer has a silent member, or has a new leader.
void Spares::poll() {
  timer_ = loop_.wake_at(loop_.now() + std::min(host_.options.spare_after / 8, spare_round_max), [this] { poll(); });
  std::erase_if(led_, [this](const auto& group) { return group.second.round < round_; });
  ++round_;
  if (changing_.empty()) client_.reset();  // reconnect: a host name may now resolve to another node
  for (std::size_t number = 0; number < parts_.shards.all().size(); ++number) {
    parts_.shards.at(number, [this, &host = host_, life = lifetime_.watch()](Shard& shard) {
      for (const auto& [key, group] : shard.peers()) {
        if (!group->node().core().is_leader() || group->node().stopped()) continue;
        net::PeerStatus status = group->status(shard.loop().now());
        group->add_lists(status, shard.loop().now());
        if (silent_members(status, host.options.election_timeout).empty()) continue;
        host.loop().post([this, life, status = std::move(status)] {
          if (!life.is_over()) take(status);
        });
      }
    });
  }
}

void Spares::take(const net::PeerStatus& leader) {
  const Options& options = host_.options;
  const std::set<raft::NodeId> silent = silent_members(leader, options.election_timeout);
  Led& led = led_[leader.group_id];
  if (led.term != leader.term) led = {.term = leader.term};
  led.round = round_;
  std::erase_if(led.silent_since, [&silent](const auto& member) { return !silent.contains(member.first); });
  for (const raft::NodeId id : silent) led.silent_since.try_emplace(id, loop_.now());
  const auto dead = std::ranges::find_if(led.silent_since, [&](const auto& member) {
    return leader.membership.is_voter(member.first) && loop_.now() - member.second >= options.spare_after;
  });
  if (dead == led.silent_since.end() || changing_.contains(leader.group_id)) return led.due.reset();
  if (!led.due) queue_.push_back(leader.group_id);
  led.due = {leader, dead->first};
  serve_queue();
}

void Spares::serve_queue() {
  while (!queue_.empty() && changing_.size() < changing_max) {
    const auto led = led_.find(queue_.front());
    queue_.pop_front();
    if (led == led_.end() || !led->second.due) continue;
    const auto [leader, dead] = *std::exchange(led->second.due, std::nullopt);
    replace(leader, dead);
  }
}

void Spares::end_change(raft::GroupId group) {
  changing_.erase(group);
  loop_.post(while_alive(lifetime_, [this] { serve_queue(); }));
}

void Spares::replace(const net::PeerStatus& leader, raft::NodeId dead) {
  const Options& options = host_.options;
  const std::set<raft::NodeId> silent = silent_members(leader, options.election_timeout);
  Led& led = led_[leader.group_id];
  const std::string peer = leader.membership.find(dead)->peer;
  const auto silence_of = [&](raft::NodeId id) {
    return led.silent_since.contains(id) ? loop_.now() - led.silent_since.at(id) : Duration{};
  };
  for (const raft::NodeId id : leader.membership.promoting) {
    if (silence_of(id) >= options.spare_after) continue;
    return warn_once(leader, peer + " is silent. No spare replaces it while " + leader.membership.find(id)->peer +
                                 " is about to become a voter");
  }
  Replacement next = next_replacement(leader, dead, silent, options.spares);
  if (silence_of(dead) < options.spare_after * (std::ssize(next.wanted) + 1)) next.to_add.clear();
  const std::size_t steps = next.to_add.size() + next.wanted.size();
  if (steps == 0) return warn_once(leader, peer + " is silent, and no spare can replace it now");
  const std::size_t step = led.attempts++ % steps;
  if (step < next.to_add.size()) {
    const std::string& spare = next.to_add[step];
    return unless_paused(leader, spare, [this, leader, spare] { add(leader, spare); });
  }
  const raft::Membership& wanted = next.wanted[step - next.to_add.size()];
  const auto is_new = [&leader](raft::NodeId id) { return !leader.membership.is_voter(id); };
  unless_paused(leader, wanted.find(*std::ranges::find_if(wanted.voters, is_new))->peer, [this, leader, wanted, peer] {
    change(leader, {leader.group, leader.membership_index, wanted},
           "a spare has replaced " + peer + ", which was silent for too long");
  });
}

// Runs `step` if the spare answers and is not paused. A spare of a release before 0.7.0 cannot be paused, so the answer
// `unsupported` counts as not paused.
void Spares::unless_paused(const net::PeerStatus& leader, const std::string& spare, const std::function<void()>& step) {
  changing_.insert(leader.group_id);
  ask(spare, net::GetNodeStatus{}, [this, leader, spare, step](const net::Reply& reply) {
    const auto* const status = std::get_if<net::Status>(&reply.body);
    if (status == nullptr && reply.error.code != Code::unsupported) return give_up(leader, spare, reply.error.text);
    if (status != nullptr && status->node.is_paused) return give_up(leader, spare, "it is paused; see zraft spares");
    step();
  });
}

// Starts a member with a new id on the spare, and then adds that member to the group. If the leader changes between
// these two steps, the new leader finds the member and adds it.
void Spares::add(const net::PeerStatus& leader, const std::string& spare) {
  const auto then = [this, leader, spare](const net::Reply& reply) {
    const auto* const status = std::get_if<net::Status>(&reply.body);
    const bool was_destroyed = net::destroyed_in(reply) != net::Destroyed::nothing;
    const bool is_listed = client::member_at(leader.membership, spare) != nullptr;
    if (status == nullptr && (reply.error.code != Code::not_found || (was_destroyed && is_listed))) {
      return give_up(leader, spare, was_destroyed ? "its member was destroyed on purpose" : reply.error.text);
    }
    for (const net::PeerStatus& row : status == nullptr ? Statuses() : status->peers) {
      const bool is_new = row.group_id == leader.group_id && row.peer == spare && row.last == raft::Index{} &&
                          leader.membership.find(row.self) == nullptr &&
                          !raft::was_removed(leader.membership, row.self);
      if (is_new) return enlist(leader, {row.self, spare});
      // The group lists the spare already. Its member runs, or will join by itself.
      if (is_listed && row.peer == spare) return end_change(leader.group_id);
    }
    const raft::NodeId id = draw_own_id(host_.random, spare, loop_.now());
    if (client_->node_at(net::address_in(spare)) != net::name_in(spare)) {
      return give_up(leader, spare, "the node at its address is named " + client_->node_at(net::address_in(spare)));
    }
    ask(spare, start_of_joiner(leader, id, spare), [this, leader, spare, id](const net::Reply& started) {
      started.error.code == Code::ok ? enlist(leader, {id, spare}) : give_up(leader, spare, started.error.text);
    });
  };
  ask(spare, net::GetStatus{leader.group}, then);
}

void Spares::ask(const std::string& spare, net::RequestBody request, std::function<void(const net::Reply&)> then) {
  if (!client_) client_ = parts_.services.new_client();
  client_->ask(net::address_in(spare), std::move(request), loop_.now() + client_->attempt_timeout() * 5,
               std::move(then));
}

void Spares::give_up(const net::PeerStatus& leader, const std::string& spare, const std::string& why) {
  end_change(leader.group_id);
  warn_once(leader, "the spare " + spare + ": " + why);
}

void Spares::enlist(const net::PeerStatus& leader, const raft::Member& spare) {
  net::ChangeMembers request{leader.group, leader.membership_index, leader.membership};
  if (const raft::Member* const lost = client::member_at(leader.membership, spare.peer)) {
    request.wanted = client::with_successor(leader.membership, lost->id, spare);
    request.lost = lost->id;
    return change(leader, request, "the spare " + spare.peer + " has lost its data, and gets a new member");
  }
  std::vector<raft::Member>& members = request.wanted.members;
  members.insert(std::ranges::lower_bound(members, spare.id, {}, &raft::Member::id), spare);
  change(leader, request, "the spare " + spare.peer + " becomes a learner, because a voter is silent");
}

// Requests the membership change, and retries once if the leader refuses it as `not_stable`. That refusal is normal in
// an idle group: no messages flow, so too few voters have answered lately. The first request wakes the group, and the
// retry comes before the group is idle again.
//
// Nothing here checks that the spare has caught up, or that the members are unchanged. The leader checks both.
void Spares::change(const net::PeerStatus& leader, const net::ChangeMembers& wanted, const std::string& news,
                    bool may_repeat) {
  changing_.insert(leader.group_id);
  const auto then = [this, life = lifetime_.watch(), leader, wanted, news, may_repeat](const net::Reply& reply) {
    if (life.is_over()) return;
    if (reply.error.code == Code::not_stable && may_repeat) {
      loop_.wake_at(loop_.now() + (host_.options.election_timeout / 2), [this, life, leader, wanted, news] {
        if (!life.is_over()) change(leader, wanted, news, /*may_repeat=*/false);
      });
      return;
    }
    end_change(leader.group_id);
    warn_once(leader, reply.error.code == Code::ok ? news : "a spare cannot take over yet: " + reply.error.text);
  };
  parts_.services.serve({.body = wanted}, roles::Caller::this_node(), then);
}

void Spares::warn_once(const net::PeerStatus& leader, const std::string& text) {
  std::set<std::string>& logged = led_[leader.group_id].logged;
  if (logged.size() == spare_warnings_max) logged.clear();
  if (logged.insert(text).second) host_.say(LogLevel::warning, "group " + leader.group + ": " + text);
}

}  // namespace zraft::host
