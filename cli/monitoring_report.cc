// SPDX-License-Identifier: Apache-2.0
//
// See monitoring_report.h.
#include "cli/monitoring_report.h"

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <map>
#include <tuple>
#include <utility>

#include "cli/output.h"
#include "zraft/admin/json.h"
#include "zraft/net/peer_name.h"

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

std::string fixed(double value, int places) {
  char text[64];
  std::snprintf(text, sizeof text, "%.*f", places, value);
  return text;
}

}  // namespace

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
      const std::string name = net::name_in(line.leader);
      text += name + " leads term " + std::to_string(line.term.value) + ": " +
              (line.why.empty() ? "the reason is not known, because " + name + " does not answer or was restarted"
                                : line.why);
    }
    text += "\n";
  }
  return text;
}

}  // namespace zraft::cli
