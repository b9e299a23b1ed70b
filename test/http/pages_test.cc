// SPDX-License-Identifier: Apache-2.0
//
// The pages of the admin port: readiness, and metrics in the text format of Prometheus.
#include "zraft/http/pages.h"

#include <gtest/gtest.h>

#include <fstream>
#include <regex>
#include <set>
#include <sstream>

namespace zraft::http {
namespace {

net::Status leader_of_three() {
  net::PeerStatus peer;
  peer.group = "kv";
  peer.peer = "n1@a:1";
  peer.self = {1};
  peer.role = "leader";
  peer.leader = "n1@a:1";
  peer.term = {4};
  peer.last = {120};
  peer.commit = {110};
  peer.sessions = 7;
  for (const std::uint64_t id : {1, 2, 3}) {
    peer.membership.members.push_back({.id = {id}, .peer = "n" + std::to_string(id) + "@a:" + std::to_string(id)});
  }
  peer.followers = {{.id = {2}, .match = {120}}, {.id = {3}, .match = {20}, .heard_ms = 1500}};
  return {.host = "n1", .version = "1.2.3", .peers = {peer}};
}

std::string metrics_of(const net::Status& status) {
  monitoring::Load load{.client_links = 4};
  load.measured.durations[static_cast<std::size_t>(monitoring::Measurements::Span::log_sync)] = {
      .buckets = {2, 0, 1}, .sum = Duration::microseconds(600)};
  load.measured.elections = {3, 1, 0};
  return metrics_text(status, load, {.cpu_seconds = 1.5, .open_files = 9}, {{"/data", 5, 10}}, {0, 3, 1, 0});
}

TEST(Readiness, NeedsALeaderInEachGroup) {
  net::Status status = leader_of_three();
  EXPECT_EQ(problems_of(status), "");
  status.peers.push_back(status.peers[0]);
  status.peers[1].group = "other";
  status.peers[1].leader.clear();
  EXPECT_NE(problems_of(status).find("group other, n1@a:1: it knows no leader"), std::string::npos);
  status.peers[1].role = "removed";
  EXPECT_EQ(problems_of(status), "") << "a removed member is not a problem";
  status.peers[0].problem = "its disk failed";
  EXPECT_NE(problems_of(status).find("its disk failed"), std::string::npos);
}

TEST(Readiness, WaitsForAMemberThatCatchesUp) {
  net::Status fetching = leader_of_three();
  fetching.peers[0].fetching.bytes_total = 1;
  EXPECT_NE(problems_of(fetching).find("catching up"), std::string::npos);
  net::Status joining = leader_of_three();
  joining.peers[0].membership = {};
  EXPECT_NE(problems_of(joining).find("catching up"), std::string::npos);
  net::Status replaying = leader_of_three();
  replaying.peers[0].commit = {50'000};
  EXPECT_NE(problems_of(replaying).find("catching up"), std::string::npos);
}

TEST(Readiness, FollowsTheConditionButNotAFullStore) {
  net::Status status = leader_of_three();
  EXPECT_EQ(summary_of(status), "clients can read and write");
  status.peers[0].condition = {.can_write = false, .obstacle = node::Obstacle::quota, .why = "it is full"};
  EXPECT_EQ(problems_of(status), "");
  EXPECT_EQ(summary_of(status), "clients cannot write to the group kv: it is full");
  EXPECT_TRUE(metrics_of(status).contains("\nzraft_obstacle{group=\"kv\",cause=\"quota\"} 1\n"));
  status.peers[0].condition.obstacle = node::Obstacle::disk_nearly_full;
  EXPECT_EQ(summary_of(status), "not ready: group kv, n1@a:1: it is full");
  status.peers[0].condition = {};
  status.node.problem = "it lacks a member";
  EXPECT_EQ(problems_of(status), "it lacks a member\n");
}

TEST(Readiness, NeedsAMember) {
  net::Status status = leader_of_three();
  EXPECT_NE(metrics_of(status).find("\nzraft_is_ready 1\n"), std::string::npos);
  status.peers[0].role = "removed";
  for (const net::Status& empty : {status, net::Status{}}) {
    EXPECT_TRUE(problems_of(empty).starts_with("this node has no member of any group: "));
    EXPECT_NE(metrics_of(empty).find("\nzraft_is_ready 0\n"), std::string::npos);
    EXPECT_NE(metrics_of(empty).find("\nzraft_members 0\n"), std::string::npos);
  }
}

TEST(Metrics, ContainTheLagOfEachFollower) {
  const std::string text = metrics_of(leader_of_three());
  const auto has = [&](const std::string& line) { return text.find(line + "\n") != std::string::npos; };
  EXPECT_TRUE(has("zraft_is_leader{group=\"kv\"} 1")) << text;
  EXPECT_TRUE(has("zraft_commit_index{group=\"kv\"} 110"));
  EXPECT_TRUE(has("zraft_follower_lag_entries{group=\"kv\",member=\"n3@a:3\"} 100"));
  EXPECT_TRUE(has("zraft_follower_silence_seconds{group=\"kv\",member=\"n3@a:3\"} 1.500000"));
  EXPECT_TRUE(has("zraft_sessions{group=\"kv\"} 7"));
  EXPECT_TRUE(has("zraft_disk_free_bytes{directory=\"/data\"} 5"));
  EXPECT_TRUE(has("zraft_log_messages_total{level=\"warning\"} 1"));
  EXPECT_TRUE(has("process_cpu_seconds_total 1.500000"));
}

TEST(Metrics, SayWhenTheCertificatesExpire) {
  const std::string text = metrics_text({{.setting = "tls_ca", .at = 1'900'000'000}});
  EXPECT_TRUE(text.contains("\nzraft_certificate_expiry_timestamp_seconds{setting=\"tls_ca\"} 1900000000.")) << text;
}

TEST(Metrics, HaveEachSeriesOnce) {
  net::Status status = leader_of_three();
  status.peers.insert(status.peers.begin(), status.peers[0]);
  status.peers[0].role = "removed";
  status.peers[0].commit = {3};
  status.peers[1].followers.push_back({.id = {2}, .match = {1}});
  std::istringstream lines(metrics_of(status));
  std::set<std::string> series;
  for (std::string line; std::getline(lines, line);) {
    EXPECT_TRUE(line.starts_with('#') || series.insert(line.substr(0, line.rfind(' '))).second) << line;
  }
  EXPECT_NE(metrics_of(status).find("zraft_commit_index{group=\"kv\"} 110\n"), std::string::npos);
}

TEST(Readiness, NeedsMembersThatCanVote) {
  net::Status status = leader_of_three();
  status.peers[0].role = "loading";
  status.peers[0].leader.clear();
  EXPECT_NE(problems_of(status).find("it is still loading its data"), std::string::npos) << problems_of(status);
}

TEST(Metrics, HaveCumulativeHistograms) {
  const std::string text = metrics_of(leader_of_three());
  const auto has = [&](const std::string& line) { return text.find(line + "\n") != std::string::npos; };
  EXPECT_TRUE(has("zraft_log_sync_seconds_bucket{le=\"0.000100\"} 2")) << text;
  EXPECT_TRUE(has("zraft_log_sync_seconds_bucket{le=\"0.000250\"} 2"));
  EXPECT_TRUE(has("zraft_log_sync_seconds_bucket{le=\"0.000500\"} 3"));
  EXPECT_TRUE(has("zraft_log_sync_seconds_bucket{le=\"+Inf\"} 3"));
  EXPECT_TRUE(has("zraft_log_sync_seconds_sum 0.000600"));
  EXPECT_TRUE(has("zraft_log_sync_seconds_count 3"));
  EXPECT_TRUE(has("zraft_request_seconds_bucket{type=\"read\",le=\"+Inf\"} 0"));
  EXPECT_TRUE(has("zraft_elections_total{cause=\"leader_silent\"} 3"));
  EXPECT_TRUE(has("zraft_connections{from=\"client\"} 4"));
}

// The alert rules and the dashboard of Grafana use only metrics that a node has.
TEST(Metrics, ThatTheAlertsAndTheDashboardUseExist) {
  net::Status status = leader_of_three();
  status.peers[0].condition = {.obstacle = node::Obstacle::disk_nearly_full, .disk = {99, 100}};
  const std::string text = metrics_of(status) + metrics_text({{.setting = "tls_cert"}});
  const std::regex metric("zraft_[a-z_]+");
  for (const char* name : {"alerts.yml", "grafana.json"}) {
    std::stringstream file;
    file << std::ifstream(std::string(ZRAFT_SOURCE_DIR "/deploy/") + name).rdbuf();
    const std::string rules = file.str();
    std::set<std::string> used;
    for (std::sregex_iterator at(rules.begin(), rules.end(), metric), end; at != end; ++at) used.insert(at->str());
    EXPECT_GT(used.size(), 5U) << name;
    for (const std::string& one : used) EXPECT_NE(text.find("\n" + one), std::string::npos) << name << ": " << one;
  }
}

// Each metric is described once, before its samples, and no two samples have the same labels.
TEST(Metrics, AreInTheFormatOfPrometheus) {
  net::Status status = leader_of_three();
  status.peers[0].group = "with \"quotes\" \\ and\na line";
  std::istringstream lines(metrics_of(status));
  const std::string label = R"([a-z]+="([^"\\]|\\.)*")";
  const std::regex sample(R"(([a-z_]+)(\{)" + label + "(," + label + R"()*\})? [0-9.]+)");
  std::set<std::string> seen;
  std::string described;
  std::string type;
  for (std::string line; std::getline(lines, line);) {
    std::smatch match;
    if (line.starts_with("# HELP ")) {
      described = line.substr(7, line.find(' ', 7) - 7);
      EXPECT_TRUE(seen.insert(described).second) << described;
    } else if (line.starts_with("# TYPE ")) {
      EXPECT_EQ(line.substr(7, line.find(' ', 7) - 7), described);
      type = line.substr(line.rfind(' ') + 1);
    } else {
      ASSERT_TRUE(std::regex_match(line, match, sample)) << line;
      const std::string name = match[1];
      const bool is_part = name == described + "_bucket" || name == described + "_sum" || name == described + "_count";
      EXPECT_TRUE(name == described || (type == "histogram" && is_part)) << line;
      EXPECT_TRUE(seen.insert(line.substr(0, line.rfind(' ')) + " ").second) << line;
    }
  }
  EXPECT_GT(seen.size(), 30U);
}

TEST(RecentLog, KeepsTheNewestLinesAndCountsAllLines) {
  RecentLog log;
  for (std::size_t at = 0; at < RecentLog::lines_max + 10; ++at) log.add(LogLevel::info, "line");
  log.add(LogLevel::debug, "not kept");
  log.add(LogLevel::error, std::string(2 * RecentLog::text_bytes_max, 'x'));
  EXPECT_EQ(log.after(0).size(), RecentLog::lines_max);
  const auto newest = log.after(RecentLog::lines_max + 10);
  ASSERT_EQ(newest.size(), 1U);
  EXPECT_EQ(newest[0].level, LogLevel::error);
  EXPECT_EQ(newest[0].text.size(), RecentLog::text_bytes_max);
  EXPECT_EQ(log.counts(), (std::array<std::uint64_t, 4>{1, RecentLog::lines_max + 10, 0, 1}));
}

}  // namespace
}  // namespace zraft::http
