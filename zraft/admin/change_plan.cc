// SPDX-License-Identifier: Apache-2.0
//
// See change_plan.h.
#include "zraft/admin/change_plan.h"

#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/async_admin.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/base/digest.h"
#include "zraft/base/versions.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"

namespace zraft::client {
namespace {

constexpr std::uint64_t random_bits = UINT32_MAX;  // mask for the random part of an id from successor_of()

bool is_to_vote(const raft::Membership& membership, const raft::Member* member) {
  return member != nullptr && membership.will_vote(member->id);
}

void let_catch_up(raft::Membership& membership, raft::NodeId id) {
  std::vector<raft::NodeId>& promoting = membership.promoting;
  if (!is_among(promoting, id)) promoting.insert(std::ranges::lower_bound(promoting, id), id);
}

bool are_members(const raft::Membership& now, const std::vector<std::string>& peers) {
  return std::ranges::all_of(peers, [&now](const std::string& peer) { return member_at(now, peer) != nullptr; });
}

std::vector<std::string> staying_in(const MemberChange& change) {
  std::vector<std::string> peers = change.voters;
  peers.insert(peers.end(), change.learners.begin(), change.learners.end());
  return peers;
}

// True if the current members are the expected ones (`old`), or the result of some or all steps of this change.
bool is_expected(const ChangePlan& plan, const std::vector<std::string>& old, const raft::Membership& now) {
  const std::vector<std::string>& wanted = plan.change.voters;
  if (now.members.size() == wanted.size() && are_members(now, wanted)) return true;
  const auto is_named = [&](const raft::Member& member) {
    return is_among(old, member.peer) || is_among(wanted, member.peer);
  };
  const auto is_there = [&](const std::string& peer) {
    return are_members(now, {peer}) || (plan.moves.contains(peer) && are_members(now, {plan.moves.at(peer)}));
  };
  return std::ranges::all_of(now.members, is_named) && std::ranges::all_of(old, is_there);
}

// The change is to remove `peer`, but `peer` is not a member. Returns true if an earlier attempt has probably removed
// it, and false if `peer` is probably a typo. Signs of a typo: the group has never removed a member, or a current
// member has the same name or address as `peer`.
bool was_removed_before(const ChangePlan& plan, const raft::Membership& now, const std::string& peer) {
  const auto is_similar = [&](const raft::Member& member) {
    return !plan.is_to_stay(member.peer) &&
           (net::name_in(member.peer) == net::name_in(peer) || net::address_in(member.peer) == net::address_in(peer));
  };
  const bool is_plausible = plan.change.is_only_if_needed || !std::ranges::all_of(now.removed, raft::is_founder_mark);
  return are_members(now, staying_in(plan.change)) &&
         (plan.moves.contains(peer) || (is_plausible && std::ranges::none_of(now.members, is_similar)));
}

Result<> check_named_members(const ChangePlan& plan, const raft::Membership& now) {
  const MemberChange& change = plan.change;
  std::vector<std::string> needed = change.present;
  for (const std::string& peer : change.gone) {
    if (!plan.is_to_stay(peer) && !was_removed_before(plan, now, peer)) needed.push_back(peer);
  }
  for (const auto& [peer, priority] : change.priorities) needed.push_back(peer);
  for (const auto& [peer, note] : change.notes) {
    if (!plan.is_to_stay(peer)) needed.push_back(peer);
  }
  if (!change.notes.empty() && now.notes.contains({})) {
    return fail(Code::bad_request,
                "the notes of " + change.group + " describe its members for etcd; use `etcdctl member`");
  }
  for (const std::string& peer : needed) {
    if (member_at(now, peer) == nullptr) return fail(Code::bad_request, peer + " is not a member of " + change.group);
  }
  return {};
}

// Refuses to add a node that is already a member under another address. Only the name shows that it is the same node.
Result<> check_new_names(const MemberChange& change, const raft::Membership& now) {
  for (const std::string& peer : staying_in(change)) {
    const auto namesake = std::ranges::find_if(now.members, [&](const raft::Member& member) {
      return net::name_in(member.peer) == net::name_in(peer) && !is_among(change.gone, member.peer);
    });
    if (namesake == now.members.end() || member_at(now, peer) != nullptr) continue;
    return fail(Code::bad_request, "the node " + net::name_in(peer) + " is a member already, as " + namesake->peer +
                                       ". To change its address, run: " +
                                       shell_line(command_of({}, "replace", {change.group, namesake->peer, peer})));
  }
  return {};
}

// Implements MemberChange::keeps_kinds: voters stay voters, and the replacement of a single member inherits that
// member's kind (voter or learner) and priority.
void keep_kinds(MemberChange& change, const raft::Membership& now) {
  const raft::Member* const model = change.gone.size() == 1 ? member_at(now, change.gone.front()) : nullptr;
  const std::vector<std::string> peers = staying_in(change);
  const std::vector<std::string> voters = std::exchange(change.voters, {});
  change.learners.clear();
  for (const std::string& peer : peers) {
    const raft::Member* const own = member_at(now, peer);
    const bool gets_vote = model != nullptr ? is_to_vote(now, model) : own == nullptr && is_among(voters, peer);
    (gets_vote || is_to_vote(now, own) ? change.voters : change.learners).push_back(peer);
    const bool takes_place = own == nullptr || (gets_vote && !is_to_vote(now, own));
    if (model != nullptr && takes_place) change.priorities.try_emplace(peer, model->priority);
  }
}

void find_renewals(ChangePlan& plan, const raft::Membership& now) {
  MemberChange& change = plan.change;
  for (const std::string& peer : change.gone) {
    if (!plan.is_to_stay(peer)) continue;
    const raft::Member* const old = member_at(now, peer);
    plan.renewed.emplace(peer, old == nullptr ? raft::NodeId{} : old->id);
    if (old == nullptr) continue;
    change.priorities.try_emplace(peer, old->priority);
    // The new member inherits the old member's note, unless the group serves etcd's API: there, each member publishes
    // its own note. Only such a group has a note under the id 0.
    if (now.notes.contains(old->id) && !now.notes.contains({})) change.notes.try_emplace(peer, now.notes.at(old->id));
  }
  std::erase_if(change.gone, [&plan](const std::string& peer) { return plan.renewed.contains(peer); });
}

}  // namespace

bool ChangePlan::is_to_stay(const std::string& peer) const {
  return is_among(change.voters, peer) || is_among(change.learners, peer);
}

Result<ChangePlan> plan_of(MemberChange change) {
  if (const Result<> named = check_group_name(change.group); !named) return fail(named);
  for (const auto* peers : {&change.voters, &change.learners, &change.gone}) {
    for (const std::string& peer : *peers) {
      if (const auto parsed = net::parse_peer(peer); !parsed) return fail(parsed);
    }
  }
  for (const auto& [peer, note] : change.notes) {
    if (!note.empty() && note.size() <= raft::note_bytes_max) continue;
    return fail(Code::bad_request, "the note of " + peer + " has " + std::to_string(note.size()) +
                                       " bytes: give 1 to " + std::to_string(raft::note_bytes_max));
  }
  ChangePlan plan{.change = std::move(change)};
  // If the change removes and adds peers with the same node name, treat that as a change of the node's address.
  for (const std::string& old : plan.change.only_if.value_or(plan.change.gone)) {
    if (!net::parse_peer(old) || plan.is_to_stay(old)) continue;
    for (const std::string& peer : staying_in(plan.change)) {
      if (net::name_in(peer) == net::name_in(old)) plan.moves.emplace(old, peer);
    }
  }
  return plan;
}

Result<> begin_plan(ChangePlan& plan, const raft::Membership& now) {
  MemberChange& change = plan.change;
  if (change.only_if) {
    std::vector<std::string> found;
    found.reserve(now.members.size());
    for (const raft::Member& member : now.members) found.push_back(member.peer);
    std::ranges::sort(found);
    std::string names;
    for (const std::string& peer : found) {
      names += (names.empty() ? "" : ", ") + peer;
      if (!is_among(change.voters, peer)) change.gone.push_back(peer);
    }
    if (!is_expected(plan, *change.only_if, now)) {
      return fail(Code::peers_changed, "the current members are not the expected ones: they are " + names);
    }
  }
  if (Result<> good = check_named_members(plan, now); !good) return good;
  if (Result<> good = check_new_names(change, now); !good) return good;
  plan.first = now;
  if (change.keeps_kinds) keep_kinds(change, now);
  find_renewals(plan, now);
  const auto is_new_voter = [&plan](const std::string& peer) { return !plan.renewed.contains(peer); };
  const auto goes_on_voting = [&](raft::NodeId id) {
    const std::string& peer = now.find(id)->peer;
    return !is_among(change.gone, peer) && !is_among(change.learners, peer) &&
           (change.is_only_if_needed || !plan.renewed.contains(peer));
  };
  if (std::ranges::any_of(change.voters, is_new_voter) || std::ranges::any_of(now.voters, goes_on_voting)) return {};
  return fail(Code::bad_request, "no voter would remain: add another voter first");
}

raft::Membership with_new_members(const MemberChange& change, const raft::Membership& now, const IdsOfPeers& started) {
  raft::Membership wanted = now;
  for (const std::string& peer : staying_in(change)) {
    if (member_at(wanted, peer) != nullptr || !started.contains(peer)) continue;
    const raft::Member member{.id = started.at(peer), .peer = peer};
    wanted.members.insert(std::ranges::lower_bound(wanted.members, member.id, {}, &raft::Member::id), member);
  }
  for (raft::Member& member : wanted.members) {
    if (is_among(change.voters, member.peer) && !is_among(now.voters, member.id)) let_catch_up(wanted, member.id);
    if (change.priorities.contains(member.peer)) member.priority = change.priorities.at(member.peer);
    if (change.notes.contains(member.peer)) wanted.notes[member.id] = change.notes.at(member.peer);
  }
  return wanted;
}

raft::Membership next_towards_goal(const MemberChange& change, const raft::Membership& now, const IdsOfPeers& started) {
  raft::Membership wanted = with_new_members(change, now, started);
  const auto votes = [&](const std::string& peer) { return is_among(now.voters, member_at(wanted, peer)->id); };
  if (!std::ranges::all_of(change.voters, votes)) return wanted;
  for (const std::string& peer : change.learners) {
    std::erase(wanted.voters, member_at(wanted, peer)->id);
    std::erase(wanted.promoting, member_at(wanted, peer)->id);
  }
  for (const std::string& peer : change.gone) {
    if (const raft::Member* member = member_at(wanted, peer)) erase_member(wanted, member->id);
  }
  return wanted;
}

bool would_work(const raft::Membership& wanted, const net::PeerStatus& leader, const std::vector<MemberStatus>& rows) {
  const std::vector<net::PeerStatus> statuses = statuses_in(rows);
  const auto works = [&](raft::NodeId id) {
    const auto is_unasked = [&](const MemberStatus& row) {
      return row.peer == wanted.find(id)->peer && row.error.code != Code::ok && row.error.code != Code::not_found;
    };
    const bool is_reached =
        leader.version_newest < versions::v10 || std::ranges::count(leader.contacts, id, &net::Contact::id) != 0;
    return is_working(statuses, leader.group_id, id) || (is_reached && std::ranges::any_of(rows, is_unasked));
  };
  return !wanted.voters.empty() && raft::is_quorum(wanted, works);
}

Result<> try_out(const ChangePlan& plan, const net::PeerStatus& leader, const std::vector<MemberStatus>& rows) {
  const MemberChange& change = plan.change;
  raft::Membership rest = leader.membership;
  rest.outgoing.clear();
  for (const raft::Member& member : leader.membership.members) {
    const bool leaves = is_among(change.gone, member.peer) || is_among(change.learners, member.peer);
    const bool is_spared = change.is_only_if_needed && is_running(statuses_in(rows), leader.group_id, member.id);
    if (leaves || (plan.renewed.contains(member.peer) && !is_spared)) erase_member(rest, member.id);
  }
  const bool has_new_voter = !are_members(leader.membership, change.voters);
  if (change.is_forced || has_new_voter || would_work(rest, leader, rows)) return {};
  return fail(Code::conflict, "too few of the remaining voters of " + change.group + " work; see zraft health");
}

const raft::Member* member_at(const raft::Membership& membership, const std::string& peer) {
  const auto found = std::ranges::find(membership.members, peer, &raft::Member::peer);
  return found == membership.members.end() ? nullptr : &*found;
}

void erase_member(raft::Membership& membership, raft::NodeId id) {
  std::erase(membership.voters, id);
  std::erase(membership.promoting, id);
  std::erase_if(membership.members, [id](const raft::Member& one) { return one.id == id; });
}

raft::NodeId successor_of(raft::NodeId old, bool is_to_vote, std::uint64_t random) {
  return {(mix(old.value, is_to_vote ? "voter" : "learner") & ~random_bits) | (random & random_bits) | 1};
}

bool is_successor(raft::NodeId id, raft::NodeId old, bool is_to_vote) {
  return id == successor_of(old, is_to_vote, id.value);
}

raft::Membership with_successor(raft::Membership now, raft::NodeId lost, raft::Member successor) {
  const raft::NodeId id = successor.id;
  // The membership may be joint because `lost` was being promoted. Cancel that promotion.
  now.outgoing.clear();
  if (is_to_vote(now, now.find(lost))) let_catch_up(now, id);
  successor.priority = now.find(lost)->priority;
  if (const auto note = now.notes.extract(lost)) now.notes[id] = note.mapped();
  erase_member(now, lost);
  now.members.insert(std::ranges::lower_bound(now.members, id, {}, &raft::Member::id), std::move(successor));
  // If no remaining voter has a priority above 0, add 1 to each voter's priority, so that the voters may lead. Add 1 to
  // the successor's priority too, so that it stays the preferred leader.
  if (std::ranges::none_of(now.voters, [&now](raft::NodeId voter) { return now.find(voter)->priority > 0; })) {
    for (raft::Member& member : now.members) member.priority += now.is_voter(member.id) || member.id == id ? 1U : 0U;
  }
  return now;
}

std::optional<std::string> rival_of(const ChangePlan& plan, const raft::Membership& now) {
  const auto is_replaced = [&](const std::string& peer) {
    return is_to_vote(plan.first, member_at(plan.first, peer)) && member_at(now, peer) == nullptr;
  };
  if (plan.change.voters.empty() || std::ranges::none_of(plan.change.gone, is_replaced)) return std::nullopt;
  for (const raft::NodeId id : now.voters) {
    const std::string& peer = now.find(id)->peer;
    const auto is_its_node = [&](const raft::Member& member) {
      return net::name_in(member.peer) == net::name_in(peer) && is_to_vote(plan.first, &member);
    };
    if (!is_among(plan.change.voters, peer) && std::ranges::none_of(plan.first.members, is_its_node)) return peer;
  }
  return std::nullopt;
}

raft::Membership without_new_voters(const ChangePlan& plan, raft::Membership now) {
  for (const std::string& peer : plan.change.voters) {
    const raft::Member* const member = member_at(now, peer);
    const raft::Member* const before = member_at(plan.first, peer);
    if (member == nullptr || is_to_vote(plan.first, before)) continue;
    std::erase(now.voters, member->id);
    std::erase(now.promoting, member->id);
    if (before == nullptr) erase_member(now, member->id);
  }
  return now;
}

raft::Membership with_promised_votes(raft::Membership now, const std::vector<net::PeerStatus>& rows) {
  for (const raft::Member& member : now.members) {
    const bool is_promised =
        std::ranges::any_of(rows, [&member](const auto& row) { return is_successor(row.self, member.id, true); });
    if (is_promised && !is_among(now.voters, member.id)) let_catch_up(now, member.id);
  }
  return now;
}

}  // namespace zraft::client
