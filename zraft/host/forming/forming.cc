// SPDX-License-Identifier: Apache-2.0
//
// See forming.h.
#include "zraft/host/forming/forming.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "zraft/admin/advice.h"
#include "zraft/admin/change_plan.h"
#include "zraft/admin/first_ids.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"

namespace zraft::host {
namespace {

using For = Wait::For;
using net::address_in;
using net::MemberRole;
using net::name_in;

bool is_unready(const net::PeerStatus& row) { return row.is(MemberRole::loading, MemberRole::damaged); }

// True if `row` describes the group's founder (the member that started the group), still in its first term. The group
// has then had no election, because only the founder can begin the first one.
bool is_unelected_founder(const DesiredGroup& desired, const net::PeerStatus& row) {
  return row.last != raft::Index{} && desired.rules->first_term(row) == row.term;
}

// True if each voter of `member`'s group, except `self`, passes a test. A voter whose status is in `survey` must
// satisfy `holds`, and must not be loading or damaged. A voter without a status must satisfy `lacks_member`.
bool do_all_show(const Survey& survey, const net::PeerStatus& member, raft::NodeId self, const auto& holds,
                 const auto& lacks_member) {
  return std::ranges::all_of(member.membership.members, [&](const raft::Member& voter) {
    if (voter.id == self || !member.membership.is_voter(voter.id)) return true;
    const auto row = std::ranges::find_if(survey.others, [&](const net::PeerStatus& one) {
      return one.group_id == member.group_id && one.self == voter.id;
    });
    return row == survey.others.end() ? lacks_member(voter) : !is_unready(*row) && holds(*row);
  });
}

bool runs_elsewhere(const Survey& survey, raft::GroupId group, raft::NodeId id) {
  return std::ranges::any_of(survey.others, [&](const net::PeerStatus& row) {
    return row.group_id == group && row.self == id && !row.is(MemberRole::removed);
  });
}

// --- without a member ---

Wait wait_for_twin(const std::string& address) {
  return {For::answer, "another node with its name answers at " + address, "Stop that node, or rename this one"};
}

// Returns an id for this node's member. The low 40 bits are random, and the high bits are a hash of the group id and
// the node's name. So this node can later recognise its former ids among the group's removed members.
raft::NodeId id_in(raft::GroupId group, const DesiredGroup& desired, raft::NodeId random) {
  constexpr std::uint64_t random_bits = (std::uint64_t{1} << 40) - 1;
  return {(client::first_id_of(group, desired.node).value & ~random_bits) | (random.value & random_bits)};
}

Join join_as(const DesiredGroup& desired, const net::PeerStatus& row, const raft::Member& self) {
  return {.start = start_of_joiner(row, self.id, desired.node + "@" + address_in(self.peer)), .through = row};
}

// Returns the next step towards replacing `lost`, a member that the group lists for this node but that this node does
// not have. The new member gets an id that this node has drawn itself.
Step step_over(const DesiredGroup& desired, const Survey& survey, const net::PeerStatus& row,
               const raft::Member& lost) {
  const raft::Membership& now = row.membership;
  const bool is_founder = is_unelected_founder(desired, row);
  if (now.voters == std::vector{lost.id}) {
    return Error{Code::conflict, "this node was the only voter of " + desired.group +
                                     ", and has lost its data. Recover the group from a learner, or restore a backup"};
  }
  // True if the founder (the member that has started the group) is from an earlier release. Such a founder expects the
  // first members to use the ids that it has listed, so this node joins with the id of `lost`.
  const bool is_early = row.version_newest < versions::v14 || raft::founder_in(now, row.term) != row.self;
  if (is_founder && is_early) return join_as(desired, row, lost);
  if (!is_founder && !row.is(MemberRole::leader) && !client::can_go_on_alone(row, lost.id)) {
    if (!row.leader.empty()) return Wait{For::answer, "the leader " + row.leader + " does not answer"};
    return Wait{For::leader, "it has no data, so it can join only when the other members have elected a leader",
                "If its disk is not mounted, mount it. If this lasts, see zraft health", row};
  }
  if (row.version_newest < versions::v14) {
    return Wait{For::replacement, "it has no data, and the release of " + row.peer + " cannot replace its member",
                "Upgrade the leader, or run: " +
                    client::shell_line(client::renewal_of(address_in(row.peer), desired.group, lost.peer)),
                row};
  }
  if (now.is_joint() && row.is(MemberRole::leader)) return Wait{};

  const bool has_moved = desired.self != raft::NodeId{} && survey.own_at.contains(desired.address) &&
                         !survey.own_at.contains(address_in(lost.peer));
  // Waits if the address that the group lists for this node does not lead here. A node behind a NAT may be unable to
  // reach its own address, so it does not wait if other nodes have connected to it.
  if (!has_moved && !survey.own_at.contains(address_in(lost.peer)) && !survey.is_called) {
    return Wait{For::answer, "the group lists it as " + lost.peer + ", and that address does not lead to this node",
                "Stop this node if it is a second one with that name. If it has moved, correct its own address"};
  }
  // True if the group is being restored from a backup. The restoring client then starts the other members itself, with
  // the ids in the membership.
  const bool is_restored = is_founder && !is_blank(row) && !row.membership.notes.contains({});
  const auto runs = [&](raft::NodeId id) { return runs_elsewhere(survey, row.group_id, id); };
  if (is_restored && raft::is_quorum(now, runs)) return Wait{};

  const raft::Member own{id_in(row.group_id, desired, survey.own_id),
                         desired.node + "@" + (has_moved ? desired.address : address_in(lost.peer))};
  net::ChangeMembers change{desired.group, row.membership_index,
                            client::with_successor(client::with_promised_votes(now, survey.others), lost.id, own),
                            lost.id};
  if (is_founder && now.is_voter(lost.id)) {
    std::vector<raft::NodeId>& voters = change.wanted.voters;
    voters.insert(std::ranges::lower_bound(voters, own.id), own.id);
    std::erase(change.wanted.promoting, own.id);
  }
  return Replace{std::move(change), row, lost.peer, own.id, /*needs_delay=*/is_restored};
}

Step step_into(const DesiredGroup& desired, const Survey& survey, const net::PeerStatus& row) {
  for (const raft::NodeId id : {id_in(row.group_id, desired, survey.own_id), survey.own_id}) {
    const raft::Member* const own = row.membership.find(id);
    if (own == nullptr) continue;
    // A learner joins only after the membership change that adds it is committed. Otherwise the change could be rolled
    // back, and the learner would be left with a deposed leader's entries.
    const bool is_sure = row.membership.is_voter(own->id) || row.membership_index <= row.commit;
    return is_sure ? Step(join_as(desired, row, *own)) : Wait{};
  }
  const raft::Member* self = desired.rules->own_member(row, desired.node);
  if (self == nullptr) {
    const bool was_member =
        std::ranges::any_of(row.membership.removed, [&](auto id) { return id == id_in(row.group_id, desired, id); }) ||
        raft::was_removed(row.membership, client::founder_id_of(row.group_id, desired.node, first_entries.term));
    const auto adding =
        client::command_of(address_in(row.peer), "add", {desired.group, desired.node + "@" + desired.address});
    return Wait{was_member ? For::second_addition : For::addition,
                was_member ? "its member was removed from the group " + desired.group
                           : "the group " + desired.group + " of " + row.peer + " has no member for this node",
                "To add one, run: " + client::shell_line(adding), row, adding};
  }
  const raft::NodeId id = self->id;
  // An all-zero `survey.destroyed` means that an operator destroyed the group while this node was waiting to join it.
  if (is_among_destroyed(survey.destroyed, {row.group_id, id}) || survey.destroyed == directories::PeerKey{}) {
    return Wait{For::destroyed, "its member of " + desired.group + " was destroyed on purpose",
                "To get a new one, run: " +
                    client::shell_line(client::renewal_of(address_in(row.peer), desired.group, self->peer)),
                row};
  }
  if (runs_elsewhere(survey, row.group_id, id)) {
    return Wait{For::answer, "another node runs its member " + self->peer, "Stop that node, or rename this one"};
  }
  if (survey.twin_at.contains(address_in(self->peer))) return wait_for_twin(address_in(self->peer));
  return step_over(desired, survey, row, *self);
}

// Chooses the member through which to join. Prefers a leader, then a member that lists this node, then the member with
// the longest log. Waits if the chosen member has only just joined itself, and so has an empty log.
Step join_one_of(const DesiredGroup& desired, const Survey& survey, const Statuses& members) {
  const net::PeerStatus& best = *std::ranges::max_element(members, {}, [&](const net::PeerStatus& row) {
    const auto is_its_leader = [&row](const net::PeerStatus& any) {
      return any.group_id == row.group_id && any.is(MemberRole::leader) && row.term <= any.term;
    };
    const bool is_outdated = !row.is(MemberRole::leader) && std::ranges::any_of(members, is_its_leader);
    return std::tuple(!is_outdated, desired.rules->own_member(row, desired.node) != nullptr, !row.leader.empty(),
                      has_seen_election(*desired.rules, row), row.is(MemberRole::leader) ? row.term : raft::Term{},
                      row.last, ~row.group_id.value);
  });
  if (best.last != raft::Index{}) return step_into(desired, survey, best);
  return Wait{For::answer, best.peer + " has joined the cluster, but has not received its data yet"};
}

raft::Membership with_new_ids(const raft::Membership& first, raft::NodeId founder, raft::GroupId group) {
  std::vector<raft::Member> members = first.members;
  std::map<raft::NodeId, std::string> notes;
  for (raft::Member& member : members) {
    const BytesView note = raft::note_of(first, member.id);
    member.id = member.id == founder ? client::founder_id_of(group, member.peer, first_entries.term)
                                     : client::first_id_of(group, member.peer);
    if (!note.empty()) notes[member.id] = note;
  }
  raft::Membership renamed = raft::membership_of(std::move(members));
  renamed.notes = std::move(notes);
  return renamed;
}

Step found_with(const DesiredGroup& desired, const Survey& survey, const Statuses& candidates, bool has_all) {
  const bool has_data = desired.last != raft::Position{};
  if (!has_data && !survey.silent_caller.empty()) {
    return Wait{For::answer,
                "the node at " + survey.silent_caller + " takes this one for a member, but does not answer",
                "Add it to the first members, or stop it"};
  }
  if (!has_data && desired.first.members.size() == 1 && survey.uptime < forming_delay) return Wait{};
  net::StartPeer start{desired.group, survey.new_id, desired.backend, desired.self, {}, desired.first, desired.version};
  for (raft::Member& member : start.membership.members) {
    const auto row = std::ranges::find(candidates, member.id, &net::PeerStatus::self);
    if (row != candidates.end()) start.version = std::min(start.version, row->version_newest);
    if (row != candidates.end()) member.peer = name_in(row->peer) + "@" + address_in(member.peer);
    if (member.id == desired.self) start.peer = member.peer;
  }
  if (!desired.keeps_ids) {
    start.membership = with_new_ids(start.membership, desired.self, start.group_id);
    start.self = client::founder_id_of(start.group_id, desired.node, first_entries.term);
  }
  start.membership.removed = {raft::founder_mark(start.self, has_data ? desired.last.term : first_entries.term)};
  return Found{.start = std::move(start), .needs_delay = !has_all};
}

// Decides which node founds the group. `candidates` holds the statuses of the cluster's other nodes that also wait to
// get a member. They are not Raft candidates.
Step elect_founder(const DesiredGroup& desired, const Survey& survey, const Statuses& candidates) {
  const bool has_data = desired.last != raft::Position{};
  for (const net::PeerStatus& row : candidates) {
    if (row.is(net::MemberRole::founding)) return Wait{For::founder, row.peer + " founds the cluster"};
    if (!has_data && row.last != raft::Index{}) return Wait{For::answer, row.peer + " has data to found it with"};
  }
  const auto rank = [&desired](raft::Position last, raft::NodeId id) {
    return std::tuple(desired.first.is_voter(id), last, desired.first.find(id)->priority, ~id.value);
  };
  std::size_t present = 0;
  std::string missing;
  std::string better;
  for (const raft::NodeId id : desired.first.voters) {
    const auto row = std::ranges::find(candidates, id, &net::PeerStatus::self);
    const bool is_there = row != candidates.end() && (row->last != raft::Index{}) == has_data;
    if (is_there && rank(desired.last, desired.self) < rank({row->term, row->last}, id)) better = row->peer;
    if (is_there || id == desired.self) {
      ++present;
    } else {
      missing += (missing.empty() ? "" : ", ") + desired.first.find(id)->peer;
    }
  }
  if (desired.needs_all && !missing.empty()) return Wait{For::nodes, "all first members must run. Missing: " + missing};
  if (present <= desired.first.voters.size() / 2) {
    return Wait{For::nodes, "a majority of the first members must run. Missing: " + missing};
  }
  if (!better.empty()) return Wait{For::founder, better + " is to found the cluster"};
  return found_with(desired, survey, candidates, missing.empty());
}

Step step_of_candidate(const DesiredGroup& desired, const Survey& survey) {
  if (survey.twin_at.contains(desired.address)) return wait_for_twin(desired.address);
  Statuses members;
  Statuses candidates;
  for (const net::PeerStatus& row : survey.others) {
    if (is_candidate(row) && row.group_id.value == desired.cluster_id) candidates.push_back(row);
    if (!row.membership.members.empty() && desired.rules->is_own_group(row)) members.push_back(row);
  }
  // If no leader is known, waits for any loading or damaged member, because that member may have the newest log.
  const auto unready = std::ranges::find_if(survey.others, is_unready);
  const auto is_led = [](const net::PeerStatus& row) { return !row.leader.empty(); };
  if (unready != survey.others.end() && std::ranges::none_of(members, is_led)) {
    return Wait{For::answer, unready->peer + " has a member that is " + unready->role};
  }
  if (!members.empty()) return join_one_of(desired, survey, members);
  if (survey.destroyed && !survey.may_begin_again) {
    return Wait{For::destroyed, "the group " + desired.group + " was destroyed here on purpose",
                "Restore it with `zraft restore`, or begin an empty one with `zraft create`"};
  }
  if (desired.cluster_id == 0) return Wait{For::group, "no node that it knows has a member of " + desired.group};
  if (!survey.used_at.empty()) {
    return Wait{For::choice, "the node at " + *survey.used_at.begin() + " has had a group of this name in use",
                "To begin an empty one, stop the nodes of that group, and restart this node"};
  }
  return elect_founder(desired, survey, candidates);
}

// --- with a member ---

// True if `row` shows that the group continues without `member`, which may never be told of that. There is one
// exception: if a recovery has replaced the group, returns false for a voter that can campaign. Such a voter is told to
// stop when it campaigns, and its host then marks it as removed on disk (raft/lineage.h).
bool is_left_out(const net::PeerStatus& member, const net::PeerStatus& row) {
  const bool campaigns = member.membership.is_voter(member.self) && !member.is(MemberRole::incomplete);
  return client::was_left_out(member, row) && (row.group_id == member.group_id || !campaigns);
}

// True if `row` shows that the group lists a different member for this node, and has never used `member`. Returns false
// if the id of `member` marks it as the listed member's successor (client::successor_of()), because an operator may be
// about to swap the two.
bool is_superseded(const DesiredGroup& desired, const Survey& survey, const net::PeerStatus& member,
                   const net::PeerStatus& row) {
  const bool decides = row.is(MemberRole::leader) || is_unelected_founder(desired, row);
  if (!decides || row.group_id != member.group_id || row.membership.find(member.self) != nullptr) return false;
  const raft::Member* const listed = desired.rules->own_member(row, desired.node);
  return listed != nullptr && !runs_elsewhere(survey, row.group_id, listed->id) &&
         !client::is_successor(member.self, listed->id, true) && !client::is_successor(member.self, listed->id, false);
}

// True if a client has created the group only in part: fewer members than a quorum exist, and the other nodes are
// empty. Such a group is stuck. An empty node can join only through a leader or a founder (a node that started the
// group by itself). This group has no founder, and cannot elect a leader without a quorum.
bool is_half_created(const DesiredGroup& desired, const Survey& survey, const net::PeerStatus& member) {
  const auto is_unelected = [&desired](const net::PeerStatus& row) {
    return !has_seen_election(*desired.rules, row) && !is_unelected_founder(desired, row);
  };
  // Compares the names of the nodes, because an address may lead to another node.
  const auto is_empty = [&survey](const raft::Member& voter) {
    return std::ranges::any_of(survey.others, [&voter](const net::PeerStatus& row) {
      return is_candidate(row) && name_in(row.peer) == name_in(voter.peer);
    });
  };
  const auto runs = [&](raft::NodeId id) { return id == member.self || runs_elsewhere(survey, member.group_id, id); };
  return member.last != raft::Index{} && is_unelected(member) && !raft::is_quorum(member.membership, runs) &&
         do_all_show(survey, member, member.self, is_unelected, is_empty);
}

Step step_of_member(const DesiredGroup& desired, const Survey& survey, const net::PeerStatus& member) {
  const auto any = [&survey](const auto& holds) { return std::ranges::any_of(survey.others, holds); };
  const bool is_fresh = member.is(MemberRole::learner, MemberRole::follower, MemberRole::candidate) &&
                        member.leader.empty() && is_blank(member) && !has_seen_election(*desired.rules, member);
  if (is_fresh && any([&](const auto& row) { return is_superseded(desired, survey, member, row); }))
    return GiveWay{member};
  if (is_fresh && is_half_created(desired, survey, member)) return GiveWay{.member = member, .needs_delay = true};
  if (member.is(MemberRole::removed) || any([&](const auto& row) { return is_left_out(member, row); })) {
    if (client::is_beyond_recovery(member, survey.others)) {
      return Wait{For::removed, "the group " + desired.group + " was recovered from an older copy than " + member.peer,
                  "To save this copy, or to give it up, see zraft health"};
    }
    const bool is_led = any([](const auto& row) { return !row.leader.empty(); });
    return Wait{For::removed, member.peer + " was removed from the group " + desired.group,
                std::string(is_led ? "" : "If the group gets no leader, start this node on an empty directory. ") +
                    "To delete its data and join again, run: " +
                    client::shell_line(client::renewal_of(desired.address, desired.group, member.peer))};
  }
  if (!member.leader.empty()) return Formed{};
  if (survey.twin_at.contains(address_in(member.peer)) && runs_elsewhere(survey, member.group_id, member.self)) {
    return Wait{For::twin, "a copy of its directory runs at the address of " + member.peer, "Stop one of them", member};
  }
  if (is_unready(member)) return Wait{};
  const auto is_in_use = [&](const net::PeerStatus& row) {
    return row.group_id == member.group_id && (is_unready(row) || has_seen_election(*desired.rules, row));
  };
  const bool is_unused = !is_in_use(member) && !any(is_in_use);
  for (const net::PeerStatus& rival : survey.others) {
    if (rival.group_id == member.group_id || raft::continues(rival.membership, member.group_id)) continue;
    const bool may_yield = is_unused && desired.rules->may_yield(member, rival);
    // If two nodes have each founded a group of this name, both groups may lack a majority. To break the tie, the group
    // with the smaller id is kept.
    const bool is_preferred = is_blank(member) && is_unelected_founder(desired, member) &&
                              is_unelected_founder(desired, rival) && rival.group_id < member.group_id;
    if (may_yield && (!rival.leader.empty() || is_preferred)) return GiveWay{member, address_in(rival.peer)};
    if (rival.leader.empty()) continue;
    return Wait{For::choice, rival.peer + " has begun the cluster again, without the data of this node",
                "See zraft health", rival};
  }
  // Destroys this member (GiveWay) if no member of the group, not even a learner, has any data. That happens when the
  // node that founded the group has lost its disk, or has destroyed its own member.
  const auto is_empty = client::has_no_log_to_lead;
  const auto is_gone = [&survey](const raft::Member& voter) {
    return std::ranges::count(survey.without, voter.peer) != 0 ||
           std::ranges::any_of(survey.others, [&voter](const auto& row) { return row.peer == voter.peer; });
  };
  if (!member.is(MemberRole::incomplete)) {
    const auto has_log = [&](const net::PeerStatus& row) { return row.group_id == member.group_id && !is_empty(row); };
    const bool is_orphaned =
        is_empty(member) && !any(has_log) && do_all_show(survey, member, member.self, is_empty, is_gone);
    return is_orphaned ? Step(GiveWay{member}) : Wait{};
  }
  return Wait{For::leader, "it may have lost data, so it does not vote until the other members have elected a leader",
              "If that lasts, see zraft health"};
}

}  // namespace

bool FormingRules::is_own_member(const raft::Membership& /*membership*/, const raft::Member& member,
                                 const std::string& node) const {
  return name_in(member.peer) == node;
}

const raft::Member* FormingRules::own_member(const net::PeerStatus& row, const std::string& node) const {
  const auto found = std::ranges::find_if(
      row.membership.members, [&](const raft::Member& member) { return is_own_member(row.membership, member, node); });
  return found == row.membership.members.end() ? nullptr : &*found;
}

std::optional<raft::Term> FormingRules::first_term(const net::PeerStatus& member) const {
  const bool is_founder = member.self == client::founder_id_of(member.group_id, member.peer, member.term);
  return is_founder ? std::optional(member.term) : std::nullopt;
}

bool FormingRules::may_yield(const net::PeerStatus& member, const net::PeerStatus& /*rival*/) const {
  return is_blank(member);
}

Step next_step(const DesiredGroup& desired, const Survey& survey) {
  Step step = survey.member ? step_of_member(desired, survey, *survey.member) : step_of_candidate(desired, survey);
  if (const auto* const giving = std::get_if<GiveWay>(&step)) {
    const net::PeerStatus& member = giving->member;
    Statuses rows = survey.others;
    rows.push_back(member);
    const raft::Position first{desired.rules->first_term(member).value_or(first_entries.term), member.last};
    if (!client::check_deletion(member, rows, first)) step = Wait{};
  }
  return desired.rules->amend(std::move(step), survey);
}

void note_groups_in_use(const DesiredGroup& desired, const Survey& survey, std::set<std::string>& used_at) {
  if (survey.member || survey.may_begin_again || desired.last != raft::Position{}) return used_at.clear();
  for (const auto& [address, rows] : survey.at) {
    const bool is_first_member = std::ranges::count(desired.addresses, address) != 0;
    for (const net::PeerStatus& row : rows) {
      const bool is_used = !row.membership.members.empty() && has_seen_election(*desired.rules, row);
      if (is_used && (is_first_member || desired.rules->is_own_group(row))) used_at.insert(address);
      if (is_candidate(row) && row.last == raft::Index{} && rows.size() == 1) used_at.erase(address);
    }
  }
}

// The request carries the membership of `through`, minus this node, only to tell the new member whose messages to
// answer. A valid membership needs a voter that may lead, so each priority is raised to at least 1.
net::StartPeer start_of_joiner(const net::PeerStatus& through, raft::NodeId id, std::string peer) {
  raft::Membership others = through.membership;
  for (const raft::Member& own : through.membership.members) {
    if (own.id != id && own.peer != peer) continue;
    std::erase(others.members, own);
    for (auto* ids : {&others.voters, &others.outgoing, &others.promoting, &others.leaving}) std::erase(*ids, own.id);
    others.notes.erase(own.id);
  }
  for (raft::Member& member : others.members) member.priority = std::max(member.priority, 1U);
  return {through.group, through.group_id, through.backend, id, std::move(peer), std::move(others), through.version};
}

// The status has an empty membership, so that nobody mistakes this node for a member.
net::PeerStatus candidate_of(const DesiredGroup& desired, bool is_founding) {
  net::PeerStatus status;
  status.group = desired.group;
  status.group_id = {desired.cluster_id};
  status.peer = desired.node + "@" + desired.address;
  status.self = desired.self;
  status.set_state(is_founding ? net::MemberRole::founding : net::MemberRole::forming);
  status.term = desired.last.term;
  status.last = desired.last.index;
  status.version_newest = desired.version;
  return status;
}

// A term above the first one proves an election, because the term rises only after a majority has granted a pre-vote.
bool has_seen_election(const FormingRules& rules, const net::PeerStatus& member) {
  return rules.first_term(member).value_or(first_entries.term) < member.term;
}

// A log with more than the initial entries is still blank if it starts at index 1 and ends in the first term. That term
// holds no user data, only the membership changes that add the group's first members.
bool is_blank(const net::PeerStatus& member) {
  return member.last <= first_entries.index ||
         (member.first == raft::Index{1} && member.last_term == first_entries.term);
}

}  // namespace zraft::host
