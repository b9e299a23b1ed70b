// SPDX-License-Identifier: Apache-2.0
//
// See leader_lines.h.
#include "zraft/admin/leader_lines.h"

#include <ctime>
#include <map>
#include <utility>

#include "zraft/admin/json.h"

namespace zraft::client {

std::string utc(std::int64_t since_epoch_ms) {
  const auto seconds = static_cast<std::time_t>(since_epoch_ms / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  char text[32];
  std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts);
  return text;
}

// The new leader itself knows the reason. Its report replaces those of its followers.
std::vector<LeaderLine> leader_lines(const std::vector<MemberStatus>& rows, std::int64_t now_ms) {
  std::map<std::pair<raft::Term, bool>, LeaderLine> merged;  // by term, and whether the leader stepped down
  for (const MemberStatus& row : rows) {
    if (row.error.code != Code::ok) continue;
    for (const net::LeaderChange& change : row.status.leader_changes) {
      const LeaderLine line{.time_ms = now_ms - static_cast<std::int64_t>(change.ago_ms),
                            .term = change.term,
                            .leader = change.leader,
                            .why = change.why};
      const auto [at, is_new] = merged.try_emplace({change.term, change.leader.empty()}, line);
      if (!is_new && at->second.why.empty() && !line.why.empty()) at->second = line;
    }
  }
  std::vector<LeaderLine> lines;
  for (auto& [key, line] : merged) lines.push_back(std::move(line));
  return lines;
}

Json json_of(const LeaderLine& line) {
  Json json{{"time", utc(line.time_ms)}, {"term", line.term.value}, {"leader", line.leader}};
  if (!line.why.empty()) json["why"] = line.why;
  return json;
}

std::string text_of(const std::string& group, const std::vector<LeaderLine>& lines) {
  Json list = Json::array();
  for (const LeaderLine& line : lines) list.push_back(json_of(line));
  return line_of({{"group", group}, {"changes", std::move(list)}});
}

}  // namespace zraft::client
