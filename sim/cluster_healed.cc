// SPDX-License-Identifier: Apache-2.0
//
// The checks after all faults are healed: each group has one leader, all clients are served, sessions and memberships
// are correct, and finally the members are identical and stay so.
#include <algorithm>
#include <set>
#include <utility>

#include "sim/cluster.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/raft/quorum.h"
#include "zraft/storage/segment_pool.h"

namespace zraft::sim {

namespace {

// A half-open link is detected only when it is used, and is reopened after a pause.
constexpr Duration links_mend = Duration::seconds(3);
// Several members may fetch snapshots from one host at the same time, and its limit may be as low as 16 KiB/s.
constexpr Duration snapshots_sent = Duration::seconds(20);
constexpr Duration expiry_takes = Duration::seconds(4);  // longer than a session timeout
// After an entry that took long, as with a hung machine, a leader spares the sessions (SessionKeeper).
constexpr Duration spared_max = Duration::seconds(10);
// A front end that is not at the leader waits for some seconds longer until it ends a lease.
constexpr Duration lease_end_takes = Duration::seconds(10);

// True if the leader of its group does not list this member.
bool is_unlisted(const auto& hosts, directories::PeerKey member) {
  const host::Group* const leader = leader_of(hosts, member.first);
  return leader != nullptr && leader->node().core().membership().find(member.second) == nullptr;
}

}  // namespace

void Cluster::live() {
  const Duration timeout = scenario_.host.longest_timeout();
  const Instant healed = world_.now();
  for (const auto& host : hosts_) slow_writes_end_ = std::max(slow_writes_end_, host->disk().busy_until());
  nemesis_->rest();
  churn_->rest();
  operator_->drop_upgrades();  // if the faults have ended early, one might still add an entry during the last checks
  for (const auto& group : groups_) {
    for (const auto& front_end : group->front_ends) front_end->lift_quota();
  }
  if (nemesis_->has_dead_hosts()) live_without_the_dead();
  if (broken_.empty()) end_churn();
  if (!broken_.empty()) return;
  const bool is_led = run_until(timeout * 10 + links_mend, [this] {
    return all_groups([this](const Group& group) { return has_one_leader(group); });
  });
  if (!broken_.empty()) return;
  for (const auto& group : groups_) expect(is_led, "I50", "no unique leader in time\n" + state_of(*group));

  const bool is_served = serves_everybody(Duration::seconds(30));
  if (!broken_.empty()) return;
  expect(is_served, "I50", "a client is not served after all faults were healed");

  // Skips members left over from a failed creation: they have no leader that could send the entries.
  const bool is_complete = run_until(timeout * 10 + links_mend + snapshots_sent, [this] {
    return all_groups([this](const Group& group) {
      const std::vector<const host::Group*> members = members_of(group);
      return !members.empty() && std::ranges::none_of(members, [](const auto* peer) {
        return peer->node().core().hard_state().is_incomplete;
      });
    });
  });
  if (!broken_.empty()) return;
  for (const auto& group : groups_) {
    expect(is_complete, "I50", "a member that lost entries does not recover them\n" + state_of(*group));
  }

  serve_front_ends();
  if (!broken_.empty()) return;
  if (!scenario_.host.is_timely) check_frozen_leader();
  if (!broken_.empty()) return;
  if (scenario_.creation_at) check_creation();
  if (broken_.empty() && scenario_.churn.change_every > Duration{}) check_last_change();
  if (!broken_.empty()) return;
  for (const auto& group : groups_) {
    for (const auto& client : group->clients) client->stop();
    if (group->session_clients) group->session_clients->stop();
  }
  const bool is_idle = run_until(scenario_.client.timeout + Duration::seconds(1), [this] {
    return all_groups([](const Group& group) { return group.history.under_way() == 0; });
  });
  if (broken_.empty()) expect(is_idle, "I50", "an operation does not complete");
  if (broken_.empty()) end_sessions();
  if (broken_.empty() && scenario_.has_users) {
    for (const auto& group : groups_) std::exchange(group->users, nullptr)->count(counts_of_users_);
    await_end_of_sessions();
  }
  if (broken_.empty()) end_calm(healed);
  check_files();
}

void Cluster::check_files() {
  const auto was_removed = [this](directories::PeerKey member) { return is_unlisted(hosts_, member); };
  for (const auto& host : hosts_) {
    // A snapshot may be in progress. run_until() checks after each event, which is too often for a walk of the disk.
    for (int round = 0; round < 60 && broken_.empty() && !host->needless_file(was_removed).empty(); ++round) {
      run_for(Duration::seconds(1));
    }
    const std::string name = world_.name_of(host->id());
    const std::string harmed = host->disk().harmed_foreign();
    const std::string needless = host->needless_file(was_removed);
    if (broken_.empty()) expect(harmed.empty(), "I76", name + " has removed or changed the foreign file " + harmed);
    if (broken_.empty()) expect(needless.empty(), "I77", name + " keeps " + needless + ", which nobody needs");
  }
}

// The hosts that live are a quorum, and some of them may need a snapshot first.
void Cluster::live_without_the_dead() {
  const bool is_served = serves_everybody(Duration::seconds(30) + snapshots_sent);
  if (!broken_.empty()) return;
  for (const auto& group : groups_) {
    expect(is_served, "I68", "a client is not served while a minority stays dead\n" + state_of(*group));
  }
  nemesis_->revive();
}

bool Cluster::serves_everybody(Duration limit) {
  std::map<const void*, std::uint64_t> before;
  for (const auto& group : groups_) {
    if (group->users) before[group->users.get()] = group->users->steps();
    if (group->session_clients) group->session_clients->calm();
    for (const auto& client : group->clients) {
      client->calm();
      before[client.get()] = client->counts().done;
    }
  }
  // The users of etcd wait without a deadline at some node, whose front end is frozen when the node is.
  const bool is_frozen = std::ranges::any_of(hosts_, [this](const auto& host) { return world_.is_paused(host->id()); });
  // A removed member cannot learn of that if all members that it knows are removed too, or are down. One whose addition
  // has failed just after the users chose its node serves nobody either.
  const auto is_left_behind = [this](const Group& group) {
    const host::Group* leader = leader_of(hosts_, group.id);
    const host::Group* own = find_peer(hosts_, group.id, group.users->member());
    if (leader == nullptr || own == nullptr) return false;
    const raft::Membership& present = leader->node().core().membership();
    const auto could_tell = [&](const raft::Member& known) {
      return present.find(known.id) != nullptr && find_peer(hosts_, group.id, known.id) != nullptr;
    };
    const raft::Core& core = own->node().core();
    return present.find(group.users->member()) == nullptr &&
           (core.log().last() == raft::Position{} || std::ranges::none_of(core.membership().members, could_tell));
  };
  return run_until(limit, [&] {
    return all_groups([&](const Group& group) {
      if (group.session_clients && !group.session_clients->is_served()) return false;
      const bool users_wait = group.users && !is_frozen && group.users->steps() <= before[group.users.get()] + 1;
      if (users_wait && !is_left_behind(group)) return false;
      return std::all_of(group.clients.begin(), group.clients.end(),
                         [&](const auto& client) { return client->counts().done > before[client.get()] + 1; });
    });
  });
}

// A single fault: the host that leads the first group freezes, or only its log hangs, until the check is over. The
// other hosts must continue to serve all clients, however short their timeouts are.
void Cluster::check_frozen_leader() {
  const auto leads = [this](const auto& host) {
    if (!host->is_up()) return false;
    const auto peers = host->host()->peers();
    return std::ranges::any_of(peers, [this](const auto& peer) {
      return peer.first.first == groups_.front()->id && peer.second->node().core().is_leader();
    });
  };
  const auto frozen = std::ranges::find_if(hosts_, leads);
  if (frozen == hosts_.end()) return;
  // Freezing a host may stop several members of one group.
  const bool can_spare_it = all_groups([&](const Group& group) {
    const host::Group* leader = leader_of(hosts_, group.id);
    if (leader == nullptr) return false;
    const raft::Membership& membership = leader->node().core().membership();
    return raft::is_quorum(
        membership, [&](raft::NodeId id) { return !is_at(membership.find(id)->peer, (*frozen)->address()); });
  });
  if (!can_spare_it) return;
  constexpr Duration limit = Duration::seconds(20);
  const bool is_log_alone = scenario_.seed % 2 == 1;
  world_.narrate((*frozen)->id(), is_log_alone ? "has a log that hangs" : "freezes");
  if (is_log_alone) {
    (*frozen)->disk().gate().close();
  } else {
    world_.pause((*frozen)->id(), limit * 10);
  }
  // In the other groups, the host may be a follower. A renewal can wait there, and no new leader extends its lease.
  const auto expect_fault_until = [this](Instant end) {
    for (std::size_t other = 1; other < groups_.size(); ++other) {
      for (const auto& front_end : groups_[other]->front_ends) front_end->expect_fault_until(end);
    }
  };
  expect_fault_until(world_.now() + limit);
  const bool is_served = serves_everybody(limit);
  expect_fault_until(world_.now());
  if (!broken_.empty()) return;
  expect(is_served, "I50", "a client is not served while the host of the old leader is frozen or its log hangs");
  world_.narrate((*frozen)->id(), "goes on");
  world_.resume((*frozen)->id());
  (*frozen)->disk().gate().open();
  const bool is_led = run_until(scenario_.host.longest_timeout() * 10 + links_mend, [this] {
    return all_groups([this](const Group& group) { return has_one_leader(group); });
  });
  if (broken_.empty()) expect(is_led, "I50", "no unique leader after a frozen host resumed");
}

// No client sends requests any more.
void Cluster::end_calm(Instant healed) {
  const Duration timeout = scenario_.host.longest_timeout();
  // Clients with sessions write keep-alives all the time, so the members need not be identical. It is enough that they
  // reach the present commit index.
  const bool is_kept = scenario_.sessions.clients > 0 || scenario_.revisions.front_ends > 0;
  // Snapshots include the table of sessions.
  const Duration transfers = is_kept ? snapshots_sent : Duration{};
  std::map<const Group*, raft::Index> here;
  for (const auto& group : groups_) {
    const host::Group* leader = leader_of(hosts_, group->id);
    if (leader != nullptr) here[group.get()] = leader->node().core().log().last().index;
  }
  const bool is_alike = run_until(timeout * 10 + links_mend + transfers, [&] {
    return all_groups([&](const Group& group) {
      return is_kept ? have_applied(group, here[&group]) : has_converged(group);
    });
  });
  if (!broken_.empty()) return;
  for (const auto& group : groups_) expect(is_alike, "I50", "the members do not converge\n" + state_of(*group));

  // A disk may still stall in a write from the time of the faults. If it is the leader's, an election is right.
  if (world_.now() < slow_writes_end_) {
    const bool is_led = run_until(timeout * 10 + links_mend, [this] {
      return slow_writes_end_ <= world_.now() && all_groups([this](const Group& one) { return has_one_leader(one); });
    });
    if (broken_.empty()) expect(is_led, "I50", "no unique leader after the last slow write");
    if (!broken_.empty()) return;
  }

  // A request that was delayed for long may still arrive. It must not cause an election.
  const auto terms = [this] {
    std::vector<raft::Term> all;
    for (const auto& group : groups_) {
      for (const host::Group* peer : members_of(*group)) all.push_back(peer->node().core().term());
    }
    return all;
  };
  const auto stays_calm = [&] {
    for (std::size_t repeats = 0;; ++repeats) {
      const Instant since = world_.now();
      const std::vector<raft::Term> before = terms();
      run_for(timeout * 20);
      if (!is_excused_by_balancer(since, repeats)) return before == terms();
      run_for(timeout * 2);
    }
  };
  // A log learns only at its next attempt that it gets space or a descriptor again. Until then, its leaders hand over.
  const auto& faults = nemesis_->counts();
  const bool may_seem_full = (faults.contains("full disks") || faults.contains("hosts out of descriptors")) &&
                             world_.now() < healed + storage::SegmentPool::Options{}.retry_max;
  const bool is_calm = stays_calm() || (may_seem_full && stays_calm());
  if (!broken_.empty()) return;
  for (const auto& group : groups_) {
    expect(is_calm, "I51", "there was an election without any fault\n" + state_of(*group));
  }
  if (scenario_.sessions.clients > 0 && broken_.empty()) end_session_clients();
  if (scenario_.revisions.front_ends > 0 && broken_.empty()) end_front_ends();
  if (!broken_.empty()) return;
  for (const auto& group : groups_) {
    expect(has_converged(*group), "I50", "the members do not stay identical\n" + state_of(*group));
  }
}

void Cluster::end_session_clients() {
  for (const auto& group : groups_) group->session_clients->leave();
  const SessionPlan& plan = scenario_.sessions;
  const Duration longest = std::max(plan.client.session_max, plan.watcher.session_timeout);
  run_until(longest + expiry_takes + scenario_.host.longest_timeout() * 10, [this] {
    return all_groups([this](const Group& group) { return group.session_clients->is_over() && has_converged(group); });
  });
  if (!broken_.empty()) return;
  for (const auto& group : groups_) {
    expect(group->session_clients->is_over(), "I29", "a session does not expire\n" + group->session_clients->state());
  }
  gather_of_clients();
}

// As in check_last_change(), for a removal just before the faults have ended.
void Cluster::excuse_missed_removals(const Group& group) {
  const host::Group* const leader = leader_of(hosts_, group.id);
  if (leader == nullptr) return;
  const Instant noticed = world_.now() + scenario_.host.longest_timeout() * 12;
  for (const raft::NodeId removed : leader->node().core().membership().removed) {
    const host::Group* const member = find_peer(hosts_, group.id, removed);
    if (member == nullptr) continue;
    for (const auto& front_end : group.front_ends) {
      if (is_at(member->entry().peer, front_end->node_address())) front_end->expect_fault_until(noticed);
    }
  }
}

void Cluster::serve_front_ends() {
  std::map<const Group*, kv::Revision> here;
  for (const auto& group : groups_) {
    for (const auto& front_end : group->front_ends) front_end->calm();
    excuse_missed_removals(*group);
    if (!group->front_ends.empty()) here[group.get()] = revision_checkers_.at(group->id).revision();
  }
  const auto is_served = [&here](const Group& group) {
    return std::ranges::all_of(group.front_ends,
                               [&](const auto& front_end) { return front_end->is_served(here[&group]); });
  };
  const bool are_served = run_until(Duration::seconds(30), [&] { return all_groups(is_served); });
  if (!broken_.empty() || are_served) return;
  for (const auto& group : groups_) {
    for (const auto& front_end : group->front_ends) {
      expect(is_served(*group), "I50", "the users of a front end are not served\n" + front_end->state());
    }
  }
}

bool Cluster::has_known_leases(const Group& group) const {
  std::set<std::int64_t> known;
  for (const auto& front_end : group.front_ends) {
    for (const std::int64_t lease : front_end->leases()) known.insert(lease);
  }
  std::set<std::int64_t> alive;
  for (const auto& [lease, state] : revision_checkers_.at(group.id).leases()) alive.insert(lease);
  return known == alive;
}

// Leases that nobody renews must have ended. Then the users leave, and the sessions in which they wrote expire.
void Cluster::end_front_ends() {
  const Duration longest = Duration::seconds(scenario_.revisions.front_end.lease.seconds_max) + lease_end_takes;
  const bool is_tidy = run_until(
      longest, [this] { return all_groups([this](const Group& group) { return has_known_leases(group); }); });
  if (!broken_.empty()) return;
  expect(is_tidy, "I54", "the leases are not those that are renewed");
  for (const auto& group : groups_) {
    for (const auto& front_end : group->front_ends) front_end->leave();
    for (const auto& client : group->clients) client->leave();
  }
  await_end_of_sessions();
}

void Cluster::await_end_of_sessions() {
  const bool is_over = run_until(client::SessionOptions{}.timeout + expiry_takes + links_mend, [this] {
    return all_groups([this](const Group& group) {
      return has_converged(group) && std::ranges::all_of(members_of(group), [](const auto* peer) {
        return peer->shared_machine()->table().all().empty();
      });
    });
  });
  if (broken_.empty()) expect(is_over, "I29", "the sessions of clients that have left do not expire");
}

// Without faults, the sessions of clients that left must expire in time, and no others.
void Cluster::end_sessions() {
  if (scenario_.sessions.clients == 0) return;
  const Duration limit = std::max(scenario_.sessions.client.session_max, spared_max) + expiry_takes;
  const bool is_tidy = run_until(
      limit, [this] { return all_groups([](const Group& group) { return group.session_clients->is_tidy(); }); });
  if (!broken_.empty()) return;
  for (const auto& group : groups_) {
    expect(is_tidy, "I29",
           "the open sessions are not those of the running clients\n" + group->session_clients->state());
    group->session_clients->check_end();
  }
  gather_of_clients();
}

bool Cluster::all_groups(const std::function<bool(const Group&)>& claim) const {
  return std::all_of(groups_.begin(), groups_.end(), [&](const auto& group) { return claim(*group); });
}

std::vector<const host::Group*> Cluster::members_of(const Group& group) const {
  const host::Group* leader = leader_of(hosts_, group.id);
  if (leader == nullptr) return {};
  std::vector<const host::Group*> out;
  for (const raft::Member& member : leader->node().core().membership().members) {
    out.push_back(find_peer(hosts_, group.id, member.id));
    if (out.back() == nullptr || out.back()->node().stopped()) return {};
  }
  return out;
}

bool Cluster::has_one_leader(const Group& group) const {
  const std::vector<const host::Group*> members = members_of(group);
  if (members.empty()) return false;
  const raft::Core& first = members.front()->node().core();
  if (!first.leader() || first.membership().is_joint() || first.membership().find(*first.leader()) == nullptr) {
    return false;
  }
  return std::ranges::count_if(members, [](const auto* peer) { return peer->node().core().is_leader(); }) == 1 &&
         std::ranges::all_of(members, [&](const auto* peer) {
           const raft::Core& core = peer->node().core();
           return core.leader() == first.leader() && core.term() == first.term();
         });
}

bool Cluster::have_applied(const Group& group, raft::Index index) const {
  return has_one_leader(group) && std::ranges::all_of(members_of(group), [index](const auto* peer) {
    return peer->node().core().applied() >= index;
  });
}

bool Cluster::has_converged(const Group& group) const {
  if (!has_one_leader(group)) return false;
  const std::vector<const host::Group*> members = members_of(group);
  const host::Group& first = *members.front();
  const RaftChecker& checker = checkers_.at(group.id);
  const auto digest_of = [](const host::Group& peer) {
    const Inspection inspection;
    return std::pair(dynamic_cast<const machines::MemoryKv&>(peer.machine()).digest(), peer.machine().state_digest());
  };
  return std::ranges::all_of(members, [&](const auto* peer) {
    const raft::Core& core = peer->node().core();
    return core.log().last() == first.node().core().log().last() && core.commit() == core.log().last().index &&
           core.applied() == core.commit() &&
           checker.applied_hash(peer->entry().self) == checker.applied_hash(first.entry().self) &&
           digest_of(*peer) == digest_of(first);
  });
}

// All changes in progress must end, and all lost members must be replaced.
void Cluster::end_churn() {
  const Duration limit = scenario_.churn.patience + Duration::seconds(40);
  // Also waits for hosts that are still loading, because they may find damage on their disks.
  const bool is_over = run_until(limit, [this] {
    return std::ranges::all_of(hosts_, [](const auto& host) { return host->is_loaded(); }) && churn_->is_idle();
  });
  if (!broken_.empty() || is_over) return;
  for (const auto& group : groups_) expect(false, "I21", "a membership change does not complete\n" + state_of(*group));
}

// Without faults, a membership change must succeed. This one moves as many members as possible to hosts without one.
void Cluster::check_last_change() {
  constexpr Duration change_limit = Duration::seconds(35);
  for (const auto& group : groups_) {
    // A disk that has stalled may have ended the leadership of the only voter.
    const bool is_led = run_until(scenario_.host.longest_timeout() * 10 + links_mend,
                                  [this, &group] { return has_one_leader(*group); });
    if (!broken_.empty()) return;
    if (!is_led) return expect(false, "I50", "no unique leader in time\n" + state_of(*group));
    const raft::Membership now = leader_of(hosts_, group->id)->node().core().membership();
    const auto is_member = [&now](const std::string& peer) {
      return std::ranges::find(now.members, peer, &raft::Member::peer) != now.members.end();
    };
    // The data of a removed member must be destroyed first.
    const auto has_data = [&group](SimHost& host) {
      return std::ranges::any_of(host.host()->shards(), [&](const auto& shard) { return shard->has(group->name); });
    };
    client::MemberChange wanted{.group = group->name, .voters = {}, .learners = {}, .gone = {}, .only_if = {}};
    for (const bool is_taken : {false, true}) {
      for (const auto& host : hosts_) {
        const std::string peer = peer_at(host->address());
        const bool fits = is_taken ? is_member(peer) : !has_data(*host);
        if (fits && wanted.voters.size() < scenario_.members) wanted.voters.push_back(peer);
      }
    }
    for (const raft::Member& member : now.members) {
      const bool stays = std::ranges::find(wanted.voters, member.peer) != wanted.voters.end();
      if (stays) continue;
      wanted.gone.push_back(member.peer);
      // A member that misses its removal serves nobody for ten election timeouts, and names no other node.
      for (const auto& front_end : group->front_ends) {
        if (is_at(member.peer, front_end->node_address())) front_end->expect_fault_until(world_.now() + change_limit);
      }
    }
    world_.narrate({}, "the last change of the members of " + group->name);
    std::optional<Result<>> changed;
    operator_->change(std::move(wanted), Duration::seconds(30), [&changed](const Result<>& done) { changed = done; });
    const bool is_over = run_until(change_limit, [&] { return changed.has_value(); });
    if (!broken_.empty()) return;
    if (is_over && changed->has_value()) continue;
    const std::string why = is_over ? changed->error().text : "it does not end";
    return expect(false, "I21", "a membership change fails without any fault: " + why + "\n" + state_of(*group));
  }
}

}  // namespace zraft::sim
