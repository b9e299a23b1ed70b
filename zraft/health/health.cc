// SPDX-License-Identifier: Apache-2.0
//
// See health.h.
#include "zraft/health/health.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "zraft/admin/advice.h"
#include "zraft/admin/copy_gate.h"
#include "zraft/health/group_health.h"
#include "zraft/net/peer_name.h"
#include "zraft/roles/roles.h"

namespace zraft::health {
namespace {

using client::MemberStatus;
using net::MemberRole;
using Remedy = Advice::Action;
using Line = client::CommandWords;

// Reports members that may have writes which their group lost when it was recovered from another member's log. Removed
// members are checked too, because a member that was left out of a recovery reports itself as removed.
void add_copies_beyond_recovery(const std::vector<MemberStatus>& rows, std::vector<Problem>& to) {
  std::map<std::string, std::vector<net::PeerStatus>> by_name;
  for (const MemberStatus& row : rows) {
    if (is_present(row) && !row.status.membership.removed.empty()) by_name[row.status.group].push_back(row.status);
  }
  for (const MemberStatus& row : rows) {
    const std::string& group = row.status.group;
    if (!by_name.contains(group) || !client::is_beyond_recovery(row.status, by_name.at(group))) continue;
    const Line save = client::command_of({}, "backup", {group, "FILE"}, {"--data", "DIR"});
    to.push_back({group,
                  row.peer +
                      " has a newer copy than the one from which the group was recovered, or a longer one. To save it, "
                      "stop its " +
                      "node, and run there: " + client::shell_line(save) + ". To give it up: " + how_to_give_up(row),
                  {Remedy::decide, row.peer}});
  }
}

// If `zraft recover` is advised, inserts advice before it to start all nodes that do not answer. `zraft recover`
// refuses to run while any node that it queries hangs, even a node of another group.
void start_nodes_before_recovery(const std::map<std::string, const MemberStatus*>& failed,
                                 std::vector<Problem>& problems) {
  const auto action_of = [](const Problem& problem) { return problem.advice.action; };
  if (std::ranges::count(problems, Remedy::run_stopped, action_of) == 0) return;
  for (const auto& [peer, row] : failed) {
    const auto is_told = [&node = peer](const Problem& problem) { return problem.advice.node == node; };
    const bool answers = row->error.code == Code::not_found || row->error.code == Code::loading;
    if (answers || std::ranges::any_of(problems, is_told)) continue;
    problems.push_back({"", peer + ": " + row->error.text + "; start this node", {Remedy::start, peer}});
  }
  auto recovery = std::ranges::find(problems, Remedy::run_stopped, action_of);
  for (auto later = recovery; later != problems.end(); ++later) {
    if (action_of(*later) == Remedy::start) std::rotate(recovery++, later, later + 1);
  }
}

// Reports the problems of spares, the nodes that stand by to replace a silent voter. A paused spare is not a problem,
// because `zraft health` must succeed during the maintenance for which the operator has paused it.
//
// `members` holds the peers that have been checked already, as members of some group. This function adds the spares.
void add_spares(const Evidence& evidence, const std::map<std::string, CheckedGroup>& groups,
                std::set<std::string>& members, std::vector<Problem>& to) {
  for (const Spare& spare : evidence.spares) {
    const auto is_told = [&spare](const Problem& problem) { return problem.advice.node == spare.peer; };
    members.insert(spare.peer);
    if (spare.state == Spare::State::misnamed) {
      to.push_back({"",
                    "the spare " + spare.peer + ": " + spare.why + "; correct the setting spares",
                    {Remedy::decide, spare.peer}});
    } else if (spare.state == Spare::State::unreachable && std::ranges::none_of(to, is_told)) {
      to.push_back({"",
                    "the spare " + spare.peer + " does not answer (" + spare.why +
                        "): start this node, or take it out of the setting spares",
                    {Remedy::start, spare.peer}});
    }
  }
  for (const MemberStatus& row : evidence.cluster.members) {
    const auto group = row.status.is(MemberRole::removed) ? groups.find(row.status.group) : groups.end();
    if (group == groups.end() || group->second.led == nullptr) continue;
    const MemberStatus& led = *group->second.led;
    const bool is_spare = std::ranges::count(evidence.spares, row.peer, &Spare::peer) != 0;
    if (!is_spare || !client::is_left_over(row.status, {led.status})) continue;
    const Line line = client::deletion_of(row.address + "," + led.address, row.status.group, row.peer);
    to.push_back({row.status.group,
                  "the spare " + row.peer +
                      " cannot take a voter's place while it has its old copy; run: " + client::shell_line(line),
                  {Remedy::run, row.peer, line}});
  }
}

// If no node in --hosts has a member of any group, reports each group that has a leader. Clients do not query the
// spares, so they cannot find a group that runs only on spares.
void add_groups_beyond_hosts(const client::ClusterStatus& cluster, const std::map<std::string, CheckedGroup>& groups,
                             std::vector<Problem>& to) {
  const auto leads_nowhere = [&cluster](const std::string& host) {
    const auto is_at_host = [&host](const MemberStatus& row) {
      return row.address == host && row.error.code != Code::not_found;
    };
    return cluster.nodes.contains(host) && std::ranges::none_of(cluster.members, is_at_host);
  };
  if (cluster.hosts.empty() || !std::ranges::all_of(cluster.hosts, leads_nowhere)) return;
  const std::string& host = cluster.hosts.front();
  for (const auto& [name, group] : groups) {
    if (group.led == nullptr) continue;
    const Line line = client::command_of(group.led->address, "add", {name, cluster.nodes.at(host).name + "@" + host});
    to.push_back({name,
                  "no node in --hosts has a member, so clients that know only those nodes cannot find it. Give them " +
                      group.led->address + " as a host, or add members: " + client::shell_line(line),
                  {Remedy::decide, group.led->peer, line}});
  }
}

// Reports nodes that are not ready. Does nothing if `to` already has a problem, which would explain the cause better.
void add_unready_nodes(const client::ClusterStatus& cluster, std::vector<Problem>& to) {
  if (!to.empty()) return;
  for (const auto& [address, node] : cluster.nodes) {
    if (node.status.problem.empty()) continue;
    const std::string& silent = node.status.silent_peer;
    to.push_back({"",
                  node.name + "@" + address + " is not ready: " + node.status.problem,
                  {silent.empty() ? Remedy::wait : Remedy::start, silent}});
  }
}

// Reports that no node has a member of any group. If only idle spares were queried, the advice is to query another
// node, because an idle spare knows nothing about the groups.
void add_lack_of_groups(const Evidence& evidence, std::vector<Problem>& to) {
  const auto is_spare = [&evidence](const auto& node) {
    return std::ranges::count(evidence.spares, node.second.name,
                              [](const Spare& one) { return net::name_in(one.peer); }) != 0;
  };
  if (evidence.cluster.members.empty() && !evidence.cluster.nodes.empty() &&
      std::ranges::all_of(evidence.cluster.nodes, is_spare)) {
    return to.push_back({"", "only idle spares were asked, which know no group: ask the node of a member"});
  }
  for (const MemberStatus& row : evidence.cluster.members) {
    if (!row.status.is(MemberRole::removed)) continue;
    const Line line = client::command_of({}, "recover", {row.status.group}, {"--data", "DIR", "--peer", row.peer});
    to.push_back({row.status.group,
                  "only the copy of the removed " + row.peer + " was found. Name a member in --hosts. If all " +
                      "are lost, stop that node, and look at the copy: " + client::shell_line(line),
                  {Remedy::decide, row.peer, line}});
  }
  // Not even a removed member was found, so the nodes have no groups at all.
  if (to.empty()) {
    to.push_back({"",
                  "the nodes have no groups: if they had some, mount their disks and restart them, or run "
                  "zraft restore; if they are new, run zraft create"});
  }
  to.front().stops = Stops::everything;
  to.front().cause = node::Obstacle::not_running;
}

}  // namespace

std::vector<Problem> problems_of(const client::ClusterStatus& cluster, const EtcdNotes& notes) {
  const std::vector<MemberStatus>& rows = cluster.members;
  Evidence evidence{.cluster = cluster, .failed = {}, .spares = spares_of(cluster), .notes = notes};
  std::map<std::string, std::vector<const MemberStatus*>> groups;
  std::map<std::string, const MemberStatus*>& failed = evidence.failed;
  for (const MemberStatus& row : rows) {
    if (is_present(row)) groups[row.status.group].push_back(&row);
    if (row.error.code != Code::ok) failed.emplace(row.peer, &row);
  }
  std::vector<Problem> problems;
  add_copies_beyond_recovery(rows, problems);
  std::set<std::string> members_of_all;  // the members of all groups, whether they answer or not
  std::map<std::string, CheckedGroup> checked;
  for (const auto& [name, present] : groups) {
    const std::ptrdiff_t before = std::ssize(problems);
    const CheckedGroup& group = checked[name] = check_group(name, present, evidence, problems);
    for (const raft::Member& member : group.membership.members) members_of_all.insert(member.peer);
    if (name != roles::roles_group) continue;
    check_roles(rows, group, problems);
    // Moves the problems of `_roles` to the front. The commands advised for other groups work only while the nodes can
    // read the access roles from that group.
    std::ranges::rotate(problems, problems.begin() + before);
  }
  add_spares(evidence, checked, members_of_all, problems);
  add_groups_beyond_hosts(cluster, checked, problems);
  for (const auto& [peer, row] : failed) {
    const bool answers = row->error.code == Code::not_found;
    // A node that answers not_found is no problem, as long as some other node has a group.
    if (members_of_all.contains(peer) || (answers && !groups.empty())) continue;
    problems.push_back(
        {"",
         peer + ": " + row->error.text + (answers ? "; " : "; start this node, or ") + "check --hosts and --group",
         {answers ? Remedy::decide : Remedy::start, peer}});
  }
  start_nodes_before_recovery(failed, problems);
  groups.empty() ? add_lack_of_groups(evidence, problems) : add_unready_nodes(cluster, problems);
  return problems;
}

const char* name_of(Spare::State state) {
  constexpr std::array names{"ready", "paused", "unreachable", "misnamed"};
  return names.at(static_cast<std::size_t>(state));
}

std::vector<Spare> spares_of(const client::ClusterStatus& cluster) {
  std::set<std::string> peers;
  for (const auto& [address, node] : cluster.nodes) peers.insert(node.status.spares.begin(), node.status.spares.end());
  std::vector<Spare> spares;
  for (const std::string& peer : peers) {
    Spare& spare = spares.emplace_back(Spare{.peer = peer});
    const std::string address = net::address_in(peer);
    for (const MemberStatus& row : cluster.members) {
      if (row.address != address) continue;
      if (is_present(row) && row.status.membership.is_voter(row.status.self)) ++spare.votes;
      if (row.error.code == Code::ok || row.error.code == Code::not_found) continue;
      spare.state = Spare::State::unreachable;
      spare.why = row.error.text;
    }
    const auto node = cluster.nodes.find(address);
    if (node == cluster.nodes.end() || node->second.name.empty()) continue;
    if (node->second.status.is_paused) spare.state = Spare::State::paused;
    if (node->second.name == net::name_in(peer)) continue;
    spare.state = Spare::State::misnamed;
    spare.why = "the node at its address is named " + node->second.name;
  }
  return spares;
}

}  // namespace zraft::health
