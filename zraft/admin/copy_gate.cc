// SPDX-License-Identifier: Apache-2.0
//
// See copy_gate.h.
#include "zraft/admin/copy_gate.h"

#include <algorithm>
#include <optional>
#include <string>

#include "zraft/node/recovery_point.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"

namespace zraft::client {
namespace {

using net::MemberRole;
using Reports = std::vector<net::PeerStatus>;

// True if the member provably holds no client write. A member that is not running cannot prove that.
bool has_no_writes(const net::PeerStatus& copy, const Reports& rows, raft::Position first) {
  if (copy.is(MemberRole::loading, MemberRole::damaged, MemberRole::stopped, MemberRole::removed)) return false;
  if (copy.term <= first.term && copy.last <= first.index) return true;
  // The member has founded the group and is still in the term of the founding, so no election has begun.
  if (copy.self == founder_id_of(copy.group_id, copy.peer, copy.term)) return true;
  if (!has_no_log_to_lead(copy) || rows.empty()) return false;
  // This voter has no data, but a voter with data may still need its vote to win an election.
  const auto has_log = [&copy](const auto& row) { return row.group_id == copy.group_id && !has_no_log_to_lead(row); };
  return copy.is(MemberRole::incomplete) || std::ranges::none_of(rows, has_log);
}

bool is_voting(const Reports& rows, raft::GroupId group, raft::NodeId id) {
  return std::ranges::any_of(
      rows, [&](const net::PeerStatus& row) { return row.group_id == group && row.self == id && can_vote(row); });
}

}  // namespace

bool is_candidate(const net::PeerStatus& row) { return row.is(MemberRole::forming, MemberRole::founding); }

bool has_no_log_to_lead(const net::PeerStatus& row) {
  return row.last == raft::Index{} ||
         (row.first == raft::Index{1} && raft::waits_for_founder(row.membership, row.self, row.last_term));
}

bool can_vote(const net::PeerStatus& member) {
  using enum MemberRole;
  return member.is(leader, follower, candidate, learner) && !member.is_being_destroyed;
}

bool is_running(const Reports& rows, raft::GroupId group, raft::NodeId id) {
  return std::ranges::any_of(rows, [&](const net::PeerStatus& row) {
    return row.group_id == group && row.self == id && (can_vote(row) || row.is(MemberRole::incomplete));
  });
}

// A voter that runs, but that the leader does not reach, does not count as working.
bool is_working(const Reports& rows, raft::GroupId group, raft::NodeId id) {
  std::optional<raft::Term> led;
  for (const net::PeerStatus& row : rows) {
    if (row.group_id == group && !row.leader.empty()) led = std::max(led.value_or(row.term), row.term);
  }
  return std::ranges::any_of(rows, [&](const net::PeerStatus& row) {
    const bool follows = !led || (!row.leader.empty() && row.term == *led);
    return row.group_id == group && row.self == id && can_vote(row) && follows && !(led && row.is_unlisted());
  });
}

bool has_majority(const Reports& rows, raft::GroupId group, const raft::Membership& of) {
  return !of.voters.empty() && raft::is_quorum(of, [&](raft::NodeId id) { return is_working(rows, group, id); });
}

bool can_go_on_alone(const net::PeerStatus& member, raft::NodeId lost) {
  return member.has_had_leader && can_vote(member) && raft::is_one_of_two(member.membership, member.self, lost);
}

bool has_newer_log(const net::PeerStatus& member, const net::PeerStatus& other) {
  const bool has_terms = member.last_term != raft::Term{} && other.last_term != raft::Term{};
  if (has_terms && member.last_term != other.last_term) return other.last_term < member.last_term;
  return other.last < member.last;
}

const net::PeerStatus* best_informed(const Reports& rows, raft::GroupId group) {
  const auto leads = [](const net::PeerStatus& one, const net::PeerStatus& other) {
    return one.is(MemberRole::leader) && other.term <= one.term;
  };
  const net::PeerStatus* best = nullptr;
  for (const net::PeerStatus& row : rows) {
    if (row.group_id != group || row.membership.members.empty()) continue;
    if (best == nullptr || leads(row, *best) || (!leads(*best, row) && has_newer_log(row, *best))) best = &row;
  }
  return best;
}

bool is_beyond_recovery(const net::PeerStatus& copy, const Reports& rows) {
  return std::ranges::any_of(rows, [&copy](const net::PeerStatus& row) {
    const auto point = node::recovery_point(row.membership, copy.group_id);
    return point && (*point < raft::Position{copy.last_term, copy.last} || point->index < copy.last);
  });
}

bool was_left_out(const net::PeerStatus& copy, const net::PeerStatus& row) {
  if (row.group_id != copy.group_id) return raft::continues(row.membership, copy.group_id);
  // The removal must be committed. A joint membership never adds a removal, so every removal that it lists is already
  // committed.
  return (row.membership_index <= row.commit || row.membership.is_joint()) &&
         raft::was_removed(row.membership, copy.self);
}

bool is_left_over(const net::PeerStatus& copy, const Reports& rows) {
  // A recovered group may lack writes that `copy` has. Ruling that out requires a complete and final status of `copy`.
  // So `copy` must not be loading or damaged, and must not have a leader, which could send it more entries.
  const bool shows_all_writes = copy.leader.empty() && !copy.is(MemberRole::loading, MemberRole::damaged);
  const auto has_left_out = [&](const net::PeerStatus& row) {
    return was_left_out(copy, row) && (row.group_id == copy.group_id || shows_all_writes);
  };
  return std::ranges::any_of(rows, has_left_out) && !is_beyond_recovery(copy, rows);
}

bool is_within_recovery(const net::PeerStatus& copy, const net::PeerStatus& row) {
  return node::recovery_point(row.membership, copy.group_id) && is_left_over(copy, {row});
}

bool is_needless(const net::PeerStatus& copy, const Reports& rows, raft::Position first) {
  if (is_beyond_recovery(copy, rows)) return false;
  const bool has_left = copy.is(MemberRole::removed) && copy.membership.find(copy.self) == nullptr;
  return has_left || has_no_writes(copy, rows, first) || is_left_over(copy, rows);
}

Result<> check_deletion(const net::PeerStatus& copy, const Reports& rows, raft::Position first) {
  if (is_needless(copy, rows, first)) return {};
  if (is_beyond_recovery(copy, rows)) {
    return fail(Code::conflict, copy.peer + " may have acknowledged writes that the recovered group " + copy.group +
                                    " lacks. See zraft health; only --force deletes it now");
  }
  const net::PeerStatus* const best = best_informed(rows, copy.group_id);
  const auto remains = [&](raft::NodeId id) { return id != copy.self && is_working(rows, copy.group_id, id); };
  // Detect that `best`, the most up-to-date member that has answered, was restored from an old disk image. The sign is
  // that `best` lists only one voter, while `copy` has a newer membership with more voters.
  const bool is_outdated = best != nullptr && best->membership.voters.size() == 1 &&
                           best->membership_index < copy.membership_index && copy.membership.voters.size() > 1;
  if (best != nullptr && !is_outdated && raft::is_quorum(best->membership, remains)) {
    // The leader may promote a learner at any moment, so also check the majority after that promotion.
    raft::Membership later = best->membership;
    if (copy.is(MemberRole::learner) && std::ranges::count(later.promoting, copy.self) != 0)
      later.voters.push_back(copy.self);
    if (raft::is_quorum(later, remains)) return {};
  }
  std::string absent;
  for (const raft::Member& member : best == nullptr ? std::vector<raft::Member>() : best->membership.members) {
    if (member.id == copy.self || !best->membership.is_voter(member.id) || remains(member.id)) continue;
    absent += (absent.empty() ? "" : ", ") + member.peer;
  }
  const std::string why = best == nullptr  ? "no other member of its group answers"
                          : absent.empty() ? "the group has too few other voters"
                                           : "these voters do not work: " + absent;
  return fail(Code::conflict,
              "the group " + copy.group + " has no majority without " + copy.peer +
                  ", which may have the only copy of acknowledged writes: " + why +
                  (copy.is(MemberRole::removed) ? ". If the group has moved, add one of its nodes to --hosts" : "") +
                  ". See zraft health; only --force deletes it now");
}

Result<> check_recovery(const net::PeerStatus& copy, const std::vector<raft::NodeId>& stopped, const Reports& rows) {
  const auto refuse = [&copy](const std::string& why) {
    return fail(Code::conflict, "a recovery from " + copy.peer + " could lose acknowledged writes: " + why);
  };
  // The checks are ordered so that the least destructive advice comes first.
  Reports own;
  for (const net::PeerStatus& row : rows) {
    if (row.is(MemberRole::removed) || raft::continues(copy.membership, row.group_id)) continue;
    const bool is_same = row.group_id == copy.group_id;
    const std::string start = ". Start this node as it is, and see zraft health";
    if (raft::continues(row.membership, copy.group_id)) return refuse(row.peer + " has been recovered already" + start);
    if (row.is(MemberRole::leader)) {
      return refuse(row.peer + (is_same ? " leads the group" : " leads another group with this name") + start);
    }
    if (is_same) own.push_back(row);
  }
  const bool is_any_voting = std::ranges::any_of(own, can_vote);
  own.push_back(copy);
  const auto is_there = [&](raft::NodeId id) {
    return std::ranges::count(stopped, id) != 0 || is_voting(own, copy.group_id, id);
  };
  const net::PeerStatus* const best = best_informed(own, copy.group_id);
  if (is_any_voting && best != nullptr && raft::is_quorum(best->membership, is_there)) {
    return refuse("it is a majority together with the members that run. Start this node as it is");
  }
  for (const net::PeerStatus& row : own) {
    if (row.is(MemberRole::loading)) return refuse(row.peer + " is still loading its copy. Try again");
    if (row.is(MemberRole::damaged)) return refuse(row.peer + " is damaged, and may have a newer copy: " + row.problem);
    if (has_newer_log(row, copy)) return refuse(row.peer + " has a newer copy. Stop its node, and recover there");
  }
  return {};
}

}  // namespace zraft::client
