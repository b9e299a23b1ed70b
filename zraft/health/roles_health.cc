// SPDX-License-Identifier: Apache-2.0
//
// Implements check_roles() of group_health.h.
#include <algorithm>
#include <set>

#include "zraft/admin/advice.h"
#include "zraft/health/group_health.h"
#include "zraft/net/peer_name.h"
#include "zraft/roles/roles.h"

namespace zraft::health {
namespace {

using client::MemberStatus;
using Remedy = Advice::Action;
using Line = client::CommandWords;

// Reports nodes that have no member of the group `_roles`, because such a node refuses its clients.
void add_nodes_without_roles(const std::vector<MemberStatus>& rows, const CheckedGroup& of_roles,
                             std::vector<Problem>& to) {
  std::set<std::string> told;
  for (const Problem& problem : to) {
    if (problem.group == roles::roles_group) told.insert(net::name_in(problem.advice.node));
  }
  for (const raft::Member& member : of_roles.membership.members) told.insert(net::name_in(member.peer));
  for (const MemberStatus& row : rows) {
    if (!is_present(row) || !told.insert(net::name_in(row.peer)).second) continue;
    const Line arguments{roles::roles_group, row.peer};
    const MemberStatus* const led = of_roles.led;
    to.push_back({roles::roles_group,
                  row.peer + ": its node does not know what clients may do; run: " +
                      client::shell_line(client::command_of({}, "add", arguments)),
                  led == nullptr ? Advice{Remedy::wait}
                                 : Advice{Remedy::run, row.peer,
                                          client::command_of(led->address + "," + row.address, "add", arguments)}});
  }
}

// Reports if `_roles` tolerates fewer failures than another group. Nodes that restart while `_roles` has no majority
// refuse all clients, even if their own groups work.
void add_weak_roles(const std::vector<MemberStatus>& rows, const CheckedGroup& of_roles, std::vector<Problem>& to) {
  const raft::Membership& own = of_roles.membership;
  const auto failures_of = [](const raft::Membership& group) { return (std::ssize(group.voters) - 1) / 2; };
  for (const MemberStatus& row : rows) {
    const raft::Membership& other = row.status.membership;
    if (!is_present(row) || !other.is_voter(row.status.self) || failures_of(other) <= failures_of(own)) continue;
    const auto learner = std::ranges::find_if(own.members, [&](const raft::Member& member) {
      return !own.is_voter(member.id) && net::name_in(member.peer) == net::name_in(row.peer);
    });
    if (learner == own.members.end()) continue;
    const Line arguments{roles::roles_group, learner->peer};
    return to.push_back({roles::roles_group,
                         "it survives fewer failures than " + row.status.group + ", whose clients need it; run: " +
                             client::shell_line(client::command_of({}, "add", arguments)),
                         {Remedy::run, learner->peer, client::command_of(of_roles.led->address, "add", arguments)}});
  }
}

// Reports a problem if the majority of `_roles` depends on nodes that vote in no other group. An operator would assume
// that such nodes are safe to switch off.
void add_roles_on_former_nodes(const std::vector<MemberStatus>& rows, const CheckedGroup& of_roles,
                               std::vector<Problem>& to) {
  std::set<std::string> in_use;
  for (const MemberStatus& row : rows) {
    const raft::Membership& other = row.status.membership;
    if (row.status.group == roles::roles_group || !is_present(row)) continue;
    for (const raft::Member& member : other.members) {
      if (other.will_vote(member.id)) in_use.insert(net::name_in(member.peer));
    }
  }
  const raft::Membership& own = of_roles.membership;
  std::vector<std::string> former;
  std::string learner;
  for (const raft::Member& member : own.members) {
    const std::string node = net::name_in(member.peer);
    if (own.is_voter(member.id) && !in_use.empty() && !in_use.contains(node)) former.push_back(member.peer);
    if (!own.is_voter(member.id) && in_use.contains(node)) learner = member.peer;
  }
  if (2 * former.size() < own.voters.size() || (own.voters.size() < 2 && learner.empty())) return;
  const std::string verb = learner.empty() ? "demote" : "promote";
  const Line arguments{roles::roles_group, learner.empty() ? former.front() : learner};
  to.push_back({roles::roles_group,
                "it has no majority without nodes that vote in no other group; run: " +
                    client::shell_line(client::command_of({}, verb, arguments)),
                {Remedy::run, arguments.back(), client::command_of(of_roles.led->address, verb, arguments)}});
}

}  // namespace

void check_roles(const std::vector<MemberStatus>& rows, const CheckedGroup& of_roles, std::vector<Problem>& problems) {
  add_nodes_without_roles(rows, of_roles, problems);
  for (const auto add : {add_weak_roles, add_roles_on_former_nodes}) {
    const bool has_problem = std::ranges::count(problems, roles::roles_group, &Problem::group) != 0;
    // Skips further checks once there is a problem, so that only one change is advised at a time.
    if (of_roles.led != nullptr && !has_problem) add(rows, of_roles, problems);
  }
}

}  // namespace zraft::health
