// SPDX-License-Identifier: Apache-2.0
//
// See overview.h.
#include "zraft/http/overview.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "zraft/admin/copy_gate.h"
#include "zraft/http/pages.h"

namespace zraft::http {
namespace {

using client::Json;
using client::MemberStatus;
using health::Problem;
using health::Stops;

constexpr std::size_t overview_problems_max = 10;
constexpr std::size_t overview_changes_max = 100;

using RowsByGroup = std::map<std::string, std::vector<const MemberStatus*>>;

Json state_json(const std::vector<Problem>& problems, const RowsByGroup& groups) {
  const auto worst = std::ranges::max_element(problems, {}, &Problem::stops);
  const Stops stops = worst == problems.end() ? Stops::nothing : worst->stops;
  if (groups.empty() && stops == Stops::nothing) {
    return {{"can_read", nullptr},
            {"can_write", nullptr},
            {"verdict", "This node is an idle spare."},
            {"why", "it knows no group; see the dashboard of a member"}};
  }
  std::string verdict = "Clients can read and write.";
  if (stops != Stops::nothing) {
    const auto count = std::ranges::count(problems, stops, &Problem::stops);
    verdict = stops == Stops::writes ? "Clients can read, but cannot write" : "Clients cannot read or write";
    if (groups.size() > 1 && count == 1) verdict += " in the group " + worst->group;
    if (count > 1) {
      verdict +=
          " in " + std::to_string(count) + " of " + std::to_string(groups.size()) + " groups, such as " + worst->group;
    }
    verdict += '.';
  }
  return {{"can_read", stops != Stops::everything},
          {"can_write", stops == Stops::nothing},
          {"verdict", verdict},
          {"why", stops == Stops::nothing ? "" : worst->text}};
}

// Merges problems of the same kind. A failed node is a problem for each of its groups, but is listed only once.
Json problems_json(const std::vector<Problem>& problems) {
  std::vector<std::pair<const Problem*, std::size_t>> kinds;
  std::map<std::tuple<health::Advice::Action, std::string, node::Obstacle, std::string>, std::size_t> places;
  for (const Problem& problem : problems) {
    const bool is_of_kind = !problem.advice.node.empty() || problem.cause != node::Obstacle::none;
    const auto [place, is_new] = places.try_emplace(
        {problem.advice.action, problem.advice.node, problem.cause, is_of_kind ? "" : problem.text}, kinds.size());
    if (is_new) kinds.emplace_back(&problem, 0);
    ++kinds.at(place->second).second;
  }
  Json list = Json::array();
  for (const auto& [problem, count] : kinds) {
    if (list.size() == overview_problems_max) break;
    list.push_back({{"group", problem->group}, {"text", problem->text}, {"count", count}});
  }
  return {{"listed", std::move(list)}, {"more", kinds.size() - std::min(kinds.size(), overview_problems_max)}};
}

// For each resource, lists the member that is closest to its limit.
Json resources_json(const std::vector<MemberStatus>& rows) {
  Json list = Json::array();
  for (const node::Resource resource : node::resources) {
    const auto part_of = [resource](const MemberStatus& row) {
      const node::Level level = row.status.condition.level_of(resource);
      return level.limit == 0 ? -1 : static_cast<double>(level.used) / static_cast<double>(level.limit);
    };
    const auto fullest = std::ranges::max_element(rows, {}, part_of);
    Json& one = list.emplace_back(Json{{"name", name_of(resource)}});
    if (fullest == rows.end() || part_of(*fullest) < 0) continue;
    const node::Condition& condition = fullest->status.condition;
    one.update({{"used", condition.level_of(resource).used},
                {"limit", condition.level_of(resource).limit},
                {"group", fullest->status.group},
                {"peer", fullest->peer},
                {"is_next", condition.next == resource}});
  }
  return list;
}

// Adds one row for each member of the group, including members whose node does not answer. The lag comes from the
// leader's status, because only the leader knows it.
void add_group_rows(const std::string& name, const std::vector<const MemberStatus*>& present,
                    const std::map<std::string, const MemberStatus*>& failed, Json& to) {
  std::map<std::pair<std::string, raft::NodeId>, Json> rows;
  const net::PeerStatus* best = &present.front()->status;
  for (const MemberStatus* row : present) {
    rows[{row->peer, row->status.self}] = client::json_of(*row);
    const auto rank = [](const net::PeerStatus& one) { return std::tuple(one.is(net::MemberRole::leader), one.last); };
    if (rank(*best) < rank(row->status)) best = &row->status;
  }
  for (const raft::Member& member : best->membership.members) {
    Json& row = rows[{member.peer, member.id}];
    if (row.is_null()) {
      const auto silence = failed.find(member.peer);
      row = silence == failed.end() ? Json{{"peer", member.peer}, {"role", "missing"}}
                                    : client::json_of(*silence->second);
      row["group"] = name;
    }
    const auto follower = std::ranges::find(best->followers, member.id, &net::FollowerStatus::id);
    if (follower != best->followers.end()) row["lag"] = best->last - std::min(follower->match, best->last);
  }
  for (auto& [key, row] : rows) to.push_back(std::move(row));
}

Json anonymous_overview(const std::vector<Problem>& problems, const RowsByGroup& groups,
                        const std::vector<MemberStatus>& rows) {
  Json state = state_json(problems, groups);
  const auto worst = std::ranges::max_element(problems, {}, &Problem::stops);
  state["why"] = worst == problems.end() ? ""
                 : worst->cause == node::Obstacle::none
                     ? "there is a problem; zraft health says what to do"
                     : std::string("cause: ") + name_of(worst->cause) + "; zraft health says what to do";
  Json resources = resources_json(rows);
  for (Json& one : resources) one.erase("peer");
  return {{"state", std::move(state)}, {"resources", std::move(resources)}};
}

}  // namespace

Json overview_of(const client::ClusterStatus& cluster, const health::EtcdNotes& notes, const OverviewScope& scope,
                 std::int64_t now_ms) {
  RowsByGroup groups;
  std::map<std::string, const MemberStatus*> failed;
  for (const MemberStatus& row : cluster.members) {
    if (row.error.code == Code::ok) {
      groups[row.status.group].push_back(&row);
    } else {
      failed.emplace(row.peer, &row);
    }
  }
  const std::vector<Problem> problems = health::problems_of(cluster, notes);
  if (scope.hides_nodes) return anonymous_overview(problems, groups, cluster.members);
  std::map<std::string, int> trouble;
  for (const Problem& problem : problems) {
    trouble[problem.group] = std::max(trouble[problem.group], 1 + static_cast<int>(problem.stops));
  }
  std::set<std::pair<int, std::string>> matching;
  for (const auto& [name, present] : groups) {
    if (name.contains(scope.filter)) matching.emplace(-trouble[name], name);
  }
  Json members = Json::array();
  std::size_t shown = 0;
  for (auto one = matching.begin(); one != matching.end() && shown < overview_groups_max; ++one, ++shown) {
    add_group_rows(one->second, groups.at(one->second), failed, members);
  }
  Json spares = Json::array();
  for (const health::Spare& spare : health::spares_of(cluster)) {
    spares.push_back({{"peer", spare.peer}, {"state", name_of(spare.state)}});
  }
  return {{"state", state_json(problems, groups)},
          {"problems", problems_json(problems)},
          {"resources", resources_json(cluster.members)},
          {"groups", {{"all", groups.size()}, {"matching", matching.size()}, {"shown", shown}}},
          {"members", std::move(members)},
          {"spares", std::move(spares)},
          {"changes", changes_json(cluster.members, now_ms, overview_changes_max)}};
}

}  // namespace zraft::http
