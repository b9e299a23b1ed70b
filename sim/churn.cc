// SPDX-License-Identifier: Apache-2.0
//
// See churn.h. To choose sensible changes, this code reads the leader's membership directly. It performs them through
// the operator, which knows only the answers of the hosts.
#include "sim/churn.h"

#include <algorithm>
#include <utility>

#include "sim/distributions.h"

namespace zraft::sim {

namespace {

constexpr std::size_t at_once_max = 2;
constexpr Duration replace_patience = Duration::seconds(10);

std::vector<std::string> peers_of(const raft::Membership& membership) {
  std::vector<std::string> out;
  for (const raft::Member& member : membership.members) out.push_back(member.peer);
  return out;
}

bool is_settled(const raft::Core& core) {
  const bool is_committed = core.log().membership_index() <= core.commit();
  return is_committed && !core.membership().is_joint() && core.membership().promoting.empty();
}

}  // namespace

Churn::Churn(World& world, Operator& by, Nemesis& nemesis, const std::vector<std::unique_ptr<SimHost>>& hosts,
             ChurnPlan plan)
    : world_(world), operator_(by), nemesis_(nemesis), hosts_(hosts), plan_(plan), random_(world.fork()) {
  nemesis_.set_operator(
      {.replace = [this](SimHost& host) { replace_members_at(host); }, .is_idle = [this] { return is_idle(); }});
}

void Churn::begin(std::vector<Target> groups) {
  is_resting_ = false;
  for (Target& target : groups) {
    groups_.push_back(std::make_unique<Group>());
    groups_.back()->target = std::move(target);
    repeat_changes(*groups_.back());
  }
  if (plan_.wipe_every > Duration{}) repeat_losses();
}

void Churn::rest() { is_resting_ = true; }

bool Churn::is_idle() const {
  return std::ranges::all_of(
      groups_, [](const auto& group) { return group->under_way == 0 && group->lost.empty() && !group->is_replacing; });
}

std::string peer_at(const std::string& address) { return address.substr(0, address.find(':')) + "@" + address; }

bool Churn::is_lost(const Group& group, raft::NodeId member) {
  return std::ranges::any_of(group.lost, [&](const Lost& lost) { return lost.member.id == member; });
}

void Churn::repeat_changes(Group& group) {
  if (plan_.change_every <= Duration{}) return;
  world_.after(draw_exponential(random_, plan_.change_every), the_world, EventKind::world, 7, [this, &group] {
    if (is_resting_) return;
    if (group.lost.empty() && group.under_way < at_once_max && !group.is_alone) change(group);
    repeat_changes(group);
  });
}

void Churn::repeat_losses() {
  world_.after(draw_exponential(random_, plan_.wipe_every), the_world, EventKind::world, 8, [this] {
    if (is_resting_) return;
    lose_a_disk();
    repeat_losses();
  });
}

// --- changes ---

void Churn::change(Group& group) {
  const host::Group* leader = leader_of(hosts_, group.target.id);
  if (leader == nullptr) return;
  const raft::Membership& now = leader->node().core().membership();
  const std::uint64_t share = random_.below(100);
  if (share < 25) return transfer(group, now);
  if (share < 35) return destroy_removed(group, now);
  if (share < 40) return add_under_second_name(group, now);
  if (auto drawn = draw_change(group, now)) perform(group, "change", std::move(*drawn));
}

std::optional<std::string> Churn::draw_address(const Group& group, const raft::Membership& now) {
  std::vector<std::string> free;
  for (const auto& host : hosts_) {
    const bool is_taken = std::ranges::any_of(now.members, [&](const raft::Member& member) {
      return is_at(member.peer, host->address()) && !is_lost(group, member.id);
    });
    if (!is_taken) free.push_back(host->address());
  }
  if (free.empty()) return std::nullopt;
  return free[draw_index(random_, free.size())];
}

std::optional<client::MemberChange> Churn::draw_change(const Group& group, const raft::Membership& now) {
  client::MemberChange wanted;
  const raft::Member& one = now.members[draw_index(random_, now.members.size())];
  const bool votes = now.is_voter(one.id);
  std::uint64_t kind = random_.below(6);
  if (now.members.size() >= plan_.members_max && kind <= 1) kind = 2;
  const std::optional<std::string> address = draw_address(group, now);
  if (!address && (kind <= 1 || kind == 3)) return std::nullopt;
  switch (kind) {
    case 0: wanted.voters.push_back(peer_at(*address)); break;
    case 1: wanted.learners.push_back(peer_at(*address)); break;
    case 2: wanted.gone.push_back(one.peer); break;
    case 3: {
      auto& list = votes ? wanted.voters : wanted.learners;
      list.push_back(peer_at(*address));
      wanted.gone.push_back(one.peer);
      break;
    }
    case 4: (votes ? wanted.learners : wanted.voters).push_back(one.peer); break;
    default: return draw_set(now);
  }
  // No voter would remain.
  if (now.voters.size() == 1 && votes && wanted.voters.empty() && kind != 1) return std::nullopt;
  return wanted;
}

client::MemberChange Churn::draw_set(const raft::Membership& now) {
  client::MemberChange wanted;
  wanted.only_if = peers_of(now);
  std::vector<std::string> addresses;
  for (const auto& host : hosts_) addresses.push_back(host->address());
  shuffle(random_, addresses);
  addresses.resize(1 + draw_index(random_, std::min(addresses.size(), plan_.members_max)));
  for (const std::string& address : addresses) {
    const auto there = std::ranges::find_if(now.members, [&](const raft::Member& member) {
      return is_at(member.peer, address);
    });
    wanted.voters.push_back(there == now.members.end() ? peer_at(address) : there->peer);
  }
  return wanted;
}

void Churn::perform(Group& group, const std::string& what, client::MemberChange change) {
  change.group = group.target.name;
  std::string story = what + " of " + group.target.name + ":";
  for (const auto& peer : change.voters) story += " vote " + peer;
  for (const auto& peer : change.learners) story += " learn " + peer;
  for (const auto& peer : change.gone) story += " go " + peer;
  world_.narrate({}, story + (change.only_if ? " and remove all others" : ""));
  const std::vector<std::string> gone = change.gone;
  ++group.under_way;
  operator_.change(std::move(change), plan_.patience, [this, &group, gone](const Result<>& result) {
    if (result && !gone.empty()) group.removed = gone.front();
    end(group, "change of members", result ? Error{} : result.error());
  });
}

void Churn::transfer(Group& group, const raft::Membership& now) {
  const raft::NodeId to = now.voters[draw_index(random_, now.voters.size())];
  const std::string peer = random_.chance(300'000) ? std::string() : now.find(to)->peer;
  world_.narrate({}, "transfer of " + group.target.name + " to " + (peer.empty() ? "any member" : peer));
  ++group.under_way;
  operator_.transfer(group.target.name, peer, plan_.patience, [this, &group](const Result<std::string>& result) {
    end(group, "transfer", result ? Error{} : result.error());
  });
}

// The host of a member must refuse a second one, whatever its address is called: one failure would stop both. Not
// beside other changes, which may remove the first one.
void Churn::add_under_second_name(Group& group, const raft::Membership& now) {
  if (group.under_way > 0 || plan_.wipe_every > Duration{}) return;
  const std::string& taken = now.members[draw_index(random_, now.members.size())].peer;
  const std::size_t address = taken.find('@') + 1;
  if (taken.substr(address).starts_with(second_name)) return;
  const std::string second = taken.substr(0, address) + std::string(second_name) + taken.substr(address);
  world_.narrate({}, "add " + second + ", which is " + taken + ", to " + group.target.name);
  group.is_alone = true;
  ++group.under_way;
  client::MemberChange wanted;
  wanted.group = group.target.name;
  wanted.voters = {second};
  operator_.change(std::move(wanted), plan_.patience, [this, &group, taken](const Result<>& result) {
    group.is_alone = false;
    const host::Group* leader = leader_of(hosts_, group.target.id);
    if (result && leader != nullptr) {
      const auto& members = leader->node().core().membership().members;
      const bool are_both = std::ranges::find(members, taken, &raft::Member::peer) != members.end();
      if (are_both) broken_.push_back("I57: " + group.target.name + " has two members at the host of " + taken);
    }
    end(group, "second name", result ? Error{} : result.error());
  });
}

// Not beside another change, which could add the same peer again.
void Churn::destroy_removed(Group& group, const raft::Membership& now) {
  if (!group.removed || group.under_way > 0) return;
  const std::string peer = *std::exchange(group.removed, std::nullopt);
  if (std::ranges::find(now.members, peer, &raft::Member::peer) != now.members.end()) return;
  group.is_alone = true;
  world_.narrate({}, "destroy the data of removed member " + peer);
  ++group.under_way;
  operator_.destroy(group.target.name, peer, plan_.patience, [this, &group](const Result<>& result) {
    group.is_alone = false;
    end(group, "destruction", result ? Error{} : result.error());
  });
}

void Churn::end(Group& group, const std::string& what, const Error& error) {
  --group.under_way;
  ++counts_[what + ": " + std::string(name_of(error.code))];
  world_.trace(static_cast<std::uint64_t>(error.code));
  world_.narrate({}, what + " of " + group.target.name + ": " + (error.code == Code::ok ? "done" : error.text));
}

// --- lost disks ---

// True if the group survives the loss of this host's member: its membership is settled and has at least three voters.
bool Churn::can_lose(const Group& group, const SimHost& host) const {
  if (group.under_way > 0 || !group.lost.empty() || group.is_replacing) return false;
  const host::Group* leader = leader_of(hosts_, group.target.id);
  if (leader == nullptr || !is_settled(leader->node().core())) return false;
  const raft::Membership& now = leader->node().core().membership();
  // A paused leader may not know that it has a successor, which has removed voters since. It has none if a majority has
  // no later term.
  const auto following = std::ranges::count_if(now.voters, [&](raft::NodeId voter) {
    const host::Group* peer = find_peer(hosts_, group.target.id, voter);
    return peer != nullptr && peer->node().core().term() <= leader->node().core().term();
  });
  if (following * 2 <= std::ssize(now.voters)) return false;
  const auto here = std::ranges::count_if(now.members, [&](const raft::Member& member) {
    return is_at(member.peer, host.address());
  });
  return here <= 1 && now.voters.size() >= 3;
}

void Churn::lose_a_disk() {
  SimHost& host = *hosts_[draw_index(random_, hosts_.size())];
  if (!host.is_up() || host.has_died()) return;
  if (!std::ranges::all_of(groups_, [&](const auto& group) { return can_lose(*group, host); })) return;
  ++counts_["disks lost"];
  take_disk_of(host);
}

// Requires: all groups have a leader.
void Churn::take_disk_of(SimHost& host) {
  for (const auto& group : groups_) {
    const raft::Membership& now = leader_of(hosts_, group->target.id)->node().core().membership();
    for (const raft::Member& member : now.members) {
      if (!is_at(member.peer, host.address()) || is_lost(*group, member.id)) continue;
      group->lost.push_back({.member = member, .is_voter = now.is_voter(member.id), .successor = {}});
    }
  }
  nemesis_.take_disk_of(host);
  for (const auto& group : groups_) {
    if (!group->lost.empty() && !group->is_replacing) replace_lost(*group);
  }
}

// Waits until each group has a leader, because the leader's membership lists the members to replace.
void Churn::replace_members_at(SimHost& host) {
  const bool are_led = std::ranges::all_of(
      groups_, [this](const auto& group) { return leader_of(hosts_, group->target.id) != nullptr; });
  if (!are_led) {
    world_.after(Duration::milliseconds(100), the_world, EventKind::world, 9,
                 [this, &host] { replace_members_at(host); });
    return;
  }
  ++counts_["damaged disks replaced"];
  take_disk_of(host);
}

// Retries until the members are replaced, also after rest(): a group does not recover by itself from a member that is
// lost for good.
void Churn::replace_lost(Group& group) {
  const host::Group* leader = leader_of(hosts_, group.target.id);
  if (leader == nullptr) {
    world_.after(Duration::milliseconds(100), the_world, EventKind::world, 9, [this, &group] { replace_lost(group); });
    return;
  }
  const raft::Membership& now = leader->node().core().membership();
  Lost& lost = group.lost.back();
  const bool is_there = now.find(lost.member.id) != nullptr;
  if (lost.successor.empty()) lost.successor = draw_address(group, now).transform(peer_at).value_or("");
  const bool has_successor =
      lost.successor.empty() || std::ranges::any_of(now.members, [&](const raft::Member& member) {
        return member.peer == lost.successor && member.id != lost.member.id;
      });
  if (!is_there && has_successor && is_settled(leader->node().core())) {
    group.lost.pop_back();
    ++counts_["lost members replaced"];
    if (!group.lost.empty()) replace_lost(group);
    return;
  }
  client::MemberChange wanted{.group = group.target.name, .voters = {}, .learners = {}, .gone = {}, .only_if = {}};
  if (!has_successor) (lost.is_voter ? wanted.voters : wanted.learners).push_back(lost.successor);
  if (is_there) wanted.gone.push_back(lost.member.peer);
  group.is_replacing = true;
  const auto again = [this, &group](const Result<>& result) {
    group.is_replacing = false;
    const Code code = result ? Code::ok : result.error().code;
    if (code != Code::ok && code != Code::timeout) group.lost.back().successor.clear();
    ++counts_["replacement: " + std::string(name_of(code))];
    world_.narrate({}, "replacement in " + group.target.name + ": " + (result ? "done" : result.error().text));
    world_.after(Duration::milliseconds(20), the_world, EventKind::world, 9, [this, &group] { replace_lost(group); });
  };
  if (has_successor && !is_there) return again({});  // its change is not settled yet
  world_.narrate({}, lost.member.peer + " lost its disk and is replaced by " + lost.successor);
  operator_.change(std::move(wanted), replace_patience, again);
}

}  // namespace zraft::sim
