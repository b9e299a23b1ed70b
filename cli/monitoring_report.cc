// SPDX-License-Identifier: Apache-2.0
//
// See monitoring_report.h.
#include "cli/monitoring_report.h"

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <map>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>

#include "cli/output.h"
#include "zraft/client/json.h"
#include "zraft/client/member_problem.h"
#include "zraft/roles/roles.h"

namespace zraft::cli {
namespace {

using client::LeaderLine;
using client::MemberStatus;
using Answers = std::vector<const MemberStatus*>;

bool has_answered(const MemberStatus& row) { return row.error.code == Code::ok; }

// The members that answer and were not removed, by group.
std::map<std::string, Answers> by_group(const std::vector<MemberStatus>& rows) {
  std::map<std::string, Answers> groups;
  for (const MemberStatus& row : rows) {
    if (has_answered(row) && !row.status.is(net::MemberRole::removed)) groups[row.status.group].push_back(&row);
  }
  return groups;
}

// The member that knows most: the leader of the latest term, or a member that has this term.
const net::PeerStatus& best_of(const Answers& members) {
  const auto rank = [](const MemberStatus* row) {
    return std::tuple(!row->status.membership.members.empty(), row->status.term,
                      row->status.is(net::MemberRole::leader));
  };
  const MemberStatus* best = *std::ranges::max_element(members, {}, rank);
  return best->status;
}

std::string name_in(std::string_view peer) { return std::string(peer.substr(0, peer.find('@'))); }

std::string fixed(double value, int places) {
  char text[64];
  std::snprintf(text, sizeof text, "%.*f", places, value);
  return text;
}

std::string silent_voter(const std::string& group, const std::string& peer, const std::vector<MemberStatus>& rows) {
  const auto row =
      std::ranges::find_if(rows, [&peer](const MemberStatus& one) { return one.peer == peer && !has_answered(one); });
  // All members are asked. So the node of this one has answered, and named only other groups.
  if (row == rows.end()) return peer + ": " + client::problem_of_lost(group, peer);
  // The node answers, but has lost its member or is still starting. The text says what to do.
  const bool answers = row->error.code == Code::not_found || row->error.code == Code::loading;
  if (answers) return peer + ": " + row->error.text;
  return peer + " does not answer (" + row->error.text + ")" +
         ": start this node. If it is lost for good: zraft replace " + group + " " + peer + " NEW";
}

// Whether the group continues without this member, which cannot know it: its node did not run when the member was
// removed, or when the group was rebuilt.
bool is_left_over(const net::PeerStatus& member, const net::PeerStatus& best) {
  const bool belongs = member.group_id == best.group_id && best.membership.find(member.self) != nullptr;
  const bool has_joined = !member.is(net::MemberRole::removed) && member.membership.find(member.self) != nullptr;
  return !belongs && has_joined && member.leader.empty() && !best.leader.empty();
}

std::string problem_of_left_over(const MemberStatus& row) {
  return "the group continues without it, and does not need its data: run: zraft --hosts " + row.address +
         " destroy " + row.status.group + " " + row.peer;
}

// A node without a member of the group `_roles` does not know what its clients may do. If that member was removed, the
// node refuses them after its next start. If it was destroyed, or there was none, the node allows everything.
void add_nodes_without_roles(const std::vector<MemberStatus>& rows, const std::map<std::string, Answers>& groups,
                             std::vector<HealthProblem>& to) {
  const auto found = groups.find(roles::roles_group);
  if (found == groups.end()) return;
  std::set<std::string> told;
  for (const raft::Member& member : best_of(found->second).membership.members) told.insert(name_in(member.peer));
  for (const MemberStatus& row : rows) {
    if (!has_answered(row) || row.status.is(net::MemberRole::removed) || !told.insert(name_in(row.peer)).second)
      continue;
    to.push_back({found->first, row.peer + ": its node does not know what clients may do; run: zraft add " +
                                    found->first + " " + row.peer});
  }
}

}  // namespace

// --- health ---

std::vector<HealthProblem> health_problems(const std::vector<MemberStatus>& rows) {
  std::vector<HealthProblem> problems;
  std::set<std::string> members_of_all;  // answering or not
  const auto groups = by_group(rows);
  for (const auto& [group, members] : groups) {
    const bool has_leader =
        std::ranges::any_of(members, [](const MemberStatus* row) { return !row->status.leader.empty(); });
    const raft::Membership& membership = best_of(members).membership;
    if (!has_leader) {
      // After a start or a failure, an election takes a moment. Nobody should think of zraft recover then.
      const bool do_all_answer = members.size() >= membership.members.size();
      problems.push_back({group, std::string("no leader, so it accepts no writes: ") +
                                     (do_all_answer ? "the members elect one. If this lasts, their nodes cannot reach "
                                                      "each other, or have a problem below"
                                                    : "a majority of the voters must run and reach each other. If a "
                                                      "majority is lost for good, see zraft recover")});
    }
    for (const MemberStatus* row : members) {
      const std::string problem = is_left_over(row->status, best_of(members)) ? problem_of_left_over(*row)
                                                                              : client::problem_of(row->status);
      const bool is_told = !has_leader && row->status.problem.empty() && row->status.leader.empty();
      if (!problem.empty() && !is_told) problems.push_back({group, row->peer + ": " + problem});
    }
    for (const raft::Member& member : membership.members) {
      members_of_all.insert(member.peer);
      const bool answers = std::ranges::any_of(members, [&member](const MemberStatus* row) {
        return row->peer == member.peer || row->status.self == member.id;  // its address may have changed just now
      });
      if (membership.is_voter(member.id) && !answers)
        problems.push_back({group, silent_voter(group, member.peer, rows)});
    }
  }
  add_nodes_without_roles(rows, groups, problems);
  for (const MemberStatus& row : rows) {
    if (has_answered(row) || members_of_all.contains(row.peer)) continue;
    // A node without the requested group is not a problem.
    if (row.error.code == Code::not_found && !groups.empty()) continue;
    const std::string advice = row.error.code == Code::not_found ? "" : "start this node, or ";
    problems.push_back({"", row.peer + ": " + row.error.text + "; " + advice + "check --hosts and --group"});
  }
  // A node without groups has no row.
  if (groups.empty() && problems.empty()) {
    problems.push_back({"", "the nodes have no groups: if they had some, mount their disks and restart them, or run "
                            "zraft restore; if they are new, run zraft create"});
  }
  return problems;
}

std::string health_text(const std::vector<HealthProblem>& problems) {
  if (problems.empty()) return "healthy\n";
  std::string text;
  for (const HealthProblem& problem : problems) {
    text += (problem.group.empty() ? "" : "group " + problem.group + ": ") + problem.text + "\n";
  }
  return text;
}

std::string health_json(const std::vector<HealthProblem>& problems) {
  client::Json list = client::Json::array();
  for (const HealthProblem& problem : problems) list.push_back({{"group", problem.group}, {"text", problem.text}});
  return client::line_of({{"healthy", problems.empty()}, {"problems", std::move(list)}});
}

// --- top ---

namespace {

struct TopGroup {
  std::string name;
  double commits = 0;  // per second
  std::vector<std::vector<std::string>> lines;
};

// The entries that the leader has and this member has not on its disk. Empty: not known.
std::string lag_of(const net::PeerStatus& leader, const MemberStatus& member) {
  if (!leader.is(net::MemberRole::leader)) return {};
  if (member.status.self == leader.self) return std::to_string(leader.last.value - leader.durable.value);
  const auto found = std::ranges::find(leader.followers, member.status.self, &net::FollowerStatus::id);
  if (found == leader.followers.end()) return {};
  return std::to_string(leader.last.value - std::min(found->match.value, leader.last.value));
}

TopGroup top_group(const std::string& name, const Answers& members, const std::vector<MemberStatus>& before,
                   Duration passed) {
  TopGroup group{.name = name, .commits = 0, .lines = {}};
  const net::PeerStatus& leader = best_of(members);
  for (const MemberStatus* row : members) {
    const net::PeerStatus& now = row->status;
    const auto earlier = std::ranges::find_if(before, [&](const MemberStatus& old) {
      return has_answered(old) && old.status.group_id == now.group_id && old.status.self == now.self;
    });
    std::string commits;
    std::string sync_ms;
    if (earlier != before.end()) {
      const net::PeerStatus& then = earlier->status;
      if (&now == &leader && then.commit <= now.commit && passed.ns > 0) {
        group.commits =
            static_cast<double>(now.commit.value - then.commit.value) * 1e9 / static_cast<double>(passed.ns);
        commits = fixed(group.commits, 0);
      }
      if (then.log_syncs < now.log_syncs && then.log_sync_us <= now.log_sync_us) {
        sync_ms = fixed(static_cast<double>(now.log_sync_us - then.log_sync_us) / 1000 /
                            static_cast<double>(now.log_syncs - then.log_syncs),
                        2);
      }
    }
    group.lines.push_back({name, row->peer, now.role, std::to_string(now.term.value), commits, lag_of(leader, *row),
                           sync_ms, now.problem});
  }
  return group;
}

// The cells of all members, the busiest group first, and below them the nodes that do not answer.
std::vector<std::vector<std::string>> top_rows(const std::vector<MemberStatus>& before,
                                               const std::vector<MemberStatus>& now, Duration passed) {
  std::vector<TopGroup> groups;
  for (const auto& [name, members] : by_group(now)) groups.push_back(top_group(name, members, before, passed));
  // Also by name, because clang cannot compile stable_sort of this standard library.
  std::ranges::sort(groups, {}, [](const TopGroup& group) { return std::pair(-group.commits, group.name); });
  std::vector<std::vector<std::string>> lines;
  for (TopGroup& group : groups) std::ranges::move(group.lines, std::back_inserter(lines));
  for (const MemberStatus& row : now) {
    if (!has_answered(row)) lines.push_back({"", row.peer, row.role(), "", "", "", "", row.error.text});
  }
  return lines;
}

// Empty: not known.
client::Json number_in(const std::string& cell) {
  return cell.empty() ? client::Json() : client::Json::parse(cell, nullptr, false);
}

}  // namespace

std::string top_frame(const std::vector<MemberStatus>& before, const std::vector<MemberStatus>& now, Duration passed,
                      std::size_t lines_max) {
  std::vector<std::vector<std::string>> lines{
      {"GROUP", "MEMBER", "ROLE", "TERM", "COMMITS_PER_SECOND", "LAG", "SYNC_MS", "PROBLEM"}};
  std::ranges::move(top_rows(before, now, passed), std::back_inserter(lines));
  if (lines_max > 0 && lines.size() > lines_max) lines.resize(lines_max);
  return table(lines);
}

std::string top_json(const std::vector<MemberStatus>& before, const std::vector<MemberStatus>& now, Duration passed) {
  client::Json members = client::Json::array();
  for (const std::vector<std::string>& row : top_rows(before, now, passed)) {
    members.push_back({{"group", row[0]},
                       {"member", row[1]},
                       {"role", row[2]},
                       {"term", number_in(row[3])},
                       {"commits_per_second", number_in(row[4])},
                       {"lag", number_in(row[5])},
                       {"sync_ms", number_in(row[6])},
                       {"problem", row[7]}});
  }
  return client::line_of({{"members", std::move(members)}});
}

// --- why ---

std::string why_text(const std::vector<LeaderLine>& lines) {
  std::string text;
  for (const LeaderLine& line : lines) {
    const std::string time = client::utc(line.time_ms);
    const bool is_of_today = client::utc(lines.back().time_ms).substr(0, 10) == time.substr(0, 10);
    text += (is_of_today ? "" : time.substr(0, 10) + " ") + time.substr(11, 8) + " ";
    if (line.leader.empty()) {
      text += line.why;
    } else {
      const std::string name = name_in(line.leader);
      text += name + " leads term " + std::to_string(line.term.value) + ": " +
              (line.why.empty() ? "the reason is not known, because " + name + " does not answer or was restarted"
                                : line.why);
    }
    text += "\n";
  }
  return text;
}

}  // namespace zraft::cli
