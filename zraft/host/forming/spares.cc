// SPDX-License-Identifier: Apache-2.0
//
// See spares.h.
#include "zraft/host/forming/spares.h"

#include <algorithm>
#include <utility>

#include "zraft/host/forming/forming.h"
#include "zraft/net/peer_name.h"

namespace zraft::host {
namespace {

constexpr Duration spare_round_max = Duration::seconds(5);
constexpr std::size_t told_max = 64;
constexpr std::size_t changing_max = 16;  // groups at a time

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
    std::erase(wanted.promoting, member->id);
    std::ranges::find(wanted.members, member->id, &raft::Member::id)->priority = now.find(dead)->priority;
    std::erase_if(wanted.members, [dead](const raft::Member& one) { return one.id == dead; });
    next.wanted.push_back(std::move(wanted));
  }
  next.to_add.insert(next.to_add.end(), unlisted.begin(), unlisted.end());
  return next;
}

Host::Spares::Spares(Host& host) : host_(host) {
  timer_ = loop_.wake_at(loop_.now(), [this] { look(); });
}

// A group that a whole round has not reported has no silent member, or another leader.
void Host::Spares::look() {
  timer_ = loop_.wake_at(loop_.now() + std::min(host_.options_.spare_after / 8, spare_round_max), [this] { look(); });
  std::erase_if(led_, [this](const auto& group) { return group.second.round < round_; });
  ++round_;
  if (changing_.empty()) client_.reset();  // a name may have led to another node
  for (std::size_t number = 0; number < host_.shards_.size(); ++number) {
    host_.at(number, [this, &host = host_, life = lifetime_.watch()](Shard& shard) {
      for (const auto& [key, group] : shard.peers()) {
        if (!group->node().core().is_leader() || group->node().stopped()) continue;
        net::PeerStatus status = group->status(shard.loop().now());
        group->add_lists(status, shard.loop().now());
        if (silent_members(status, host.options_.election_timeout).empty()) continue;
        host.loop().post([this, life, status = std::move(status)] {
          if (!life.is_over()) take(status);
        });
      }
    });
  }
}

void Host::Spares::take(const net::PeerStatus& leader) {
  const Options& options = host_.options_;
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

void Host::Spares::serve_queue() {
  while (!queue_.empty() && changing_.size() < changing_max) {
    const auto led = led_.find(queue_.front());
    queue_.pop_front();
    if (led == led_.end() || !led->second.due) continue;
    const auto [leader, dead] = *std::exchange(led->second.due, std::nullopt);
    replace(leader, dead);
  }
}

void Host::Spares::end_change(raft::GroupId group) {
  changing_.erase(group);
  loop_.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) serve_queue();
  });
}

void Host::Spares::replace(const net::PeerStatus& leader, raft::NodeId dead) {
  const Options& options = host_.options_;
  const std::set<raft::NodeId> silent = silent_members(leader, options.election_timeout);
  Led& led = led_[leader.group_id];
  const std::string peer = leader.membership.find(dead)->peer;
  Replacement next = next_replacement(leader, dead, silent, options.spares);
  const auto since = led.silent_since.find(dead);
  const Duration silence = since == led.silent_since.end() ? Duration{} : loop_.now() - since->second;
  if (silence < options.spare_after * (std::ssize(next.wanted) + 1)) next.to_add.clear();
  const std::size_t steps = next.to_add.size() + next.wanted.size();
  if (steps == 0) return tell(leader, peer + " is silent, and no spare can replace it now");
  const std::size_t step = led.attempts++ % steps;
  if (step < next.to_add.size()) return add(leader, next.to_add[step]);
  change(leader, next.wanted[step - next.to_add.size()],
         "a spare has replaced " + peer + ", which was silent for too long");
}

// The group lists the spare before its member starts. So a leader that takes over, or finds that the spare has lost its
// disk, only starts the same member again.
void Host::Spares::add(const net::PeerStatus& leader, const std::string& spare) {
  if (!client_) client_.emplace(loop_, host_.seams_.front().network, host_.client_settings(), host_.random_.fork());
  const auto listed = std::ranges::find(leader.membership.members, spare, &raft::Member::peer);
  const bool is_listed = listed != leader.membership.members.end();
  net::RequestBody request = net::CheckPeer{leader.group, spare, leader.backend};
  if (is_listed) {
    net::StartPeer start = start_of_joiner(leader, listed->id, spare);
    start.version = std::max(start.version, versions::v10);  // for is_incomplete
    request = std::move(start);
  }
  const auto then = [this, leader, spare, is_listed](const net::Reply& reply) {
    end_change(leader.group_id);
    if (reply.error.code != Code::ok) return tell(leader, "the spare " + spare + ": " + reply.error.text);
    if (is_listed) return;
    raft::Membership wanted = leader.membership;
    const raft::Member learner{.id = {host_.random_.next() | 1}, .peer = spare};
    wanted.members.insert(std::ranges::lower_bound(wanted.members, learner.id, {}, &raft::Member::id), learner);
    led_[leader.group_id].attempts = 0;  // so it is started soon
    change(leader, wanted, "the spare " + spare + " becomes a learner, because a voter is silent");
  };
  changing_.insert(leader.group_id);
  client_->ask(net::address_in(spare), std::move(request), loop_.now() + client_->attempt_timeout() * 5, then);
}

// The leader refuses if the members have changed, if a new voter has not caught up, or if too few voters answer. In an
// idle group nobody has answered lately. The request wakes it, so it is repeated before the group is idle again.
void Host::Spares::change(const net::PeerStatus& leader, const raft::Membership& wanted, const std::string& news,
                          bool may_repeat) {
  changing_.insert(leader.group_id);
  const auto then = [this, life = lifetime_.watch(), leader, wanted, news, may_repeat](const net::Reply& reply) {
    if (life.is_over()) return;
    if (reply.error.code == Code::not_stable && may_repeat) {
      loop_.wake_at(loop_.now() + (host_.options_.election_timeout / 2), [this, life, leader, wanted, news] {
        if (!life.is_over()) change(leader, wanted, news, /*may_repeat=*/false);
      });
      return;
    }
    end_change(leader.group_id);
    tell(leader, reply.error.code == Code::ok ? news : "a spare cannot take over yet: " + reply.error.text);
  };
  host_.serve({.body = net::ChangeMembers{leader.group, leader.membership_index, wanted}}, then);
}

void Host::Spares::tell(const net::PeerStatus& leader, const std::string& text) {
  std::set<std::string>& told = led_[leader.group_id].told;
  if (told.size() == told_max) told.clear();
  if (told.insert(text).second) host_.say(LogLevel::warning, "group " + leader.group + ": " + text);
}

}  // namespace zraft::host
