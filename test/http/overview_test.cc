// SPDX-License-Identifier: Apache-2.0
//
// The data of the dashboard. test/system/dashboard_test.py shows it in a browser.
#include "zraft/http/overview.h"

#include <gtest/gtest.h>

#include "test/cli/three_voters.h"
#include "zraft/http/activity.h"

namespace zraft::http {
namespace {

using client::Json;
namespace voters = cli::three_voters;

client::ClusterStatus many_groups(int count) {
  client::ClusterStatus cluster;
  for (int number = 0; number < count; ++number) {
    for (const std::uint64_t id : {1, 2, 3}) {
      cluster.members.emplace_back(voters::member(id)).status.group = "g" + std::to_string(number);
    }
  }
  return cluster;
}

TEST(Overview, BeginsWithWhatClientsCanDo) {
  client::ClusterStatus cluster = many_groups(1);
  EXPECT_EQ(overview_of(cluster, {}, {}, 0)["state"]["verdict"], "Clients can read and write.");
  EXPECT_EQ(overview_of(cluster, {}, {}, 0)["members"][2]["lag"], 60);
  cluster.members = {voters::member(2), voters::silent(1), voters::silent(3)};
  cluster.members[0].status.leader.clear();
  const Json lost = overview_of(cluster, {}, {}, 0);
  EXPECT_EQ(lost["state"]["verdict"], "Clients cannot read or write.");
  EXPECT_TRUE(lost["state"]["why"].get<std::string>().contains("a majority of the voters must run"));
  ASSERT_EQ(lost["members"].size(), 3U);
  for (const Json& row : lost["members"]) EXPECT_FALSE(row.contains("lag")) << "nobody knows it";
}

TEST(Overview, ShowsTheOneOfAThousandGroupsThatHasAProblem) {
  client::ClusterStatus cluster = many_groups(1'000);
  cluster.members.at(std::size_t{3} * 777).status.condition = {
      .can_write = false, .obstacle = node::Obstacle::quota, .why = "it is full", .quota = {99, 100}};
  const Json overview = overview_of(cluster, {}, {}, 0);
  EXPECT_EQ(overview["state"]["verdict"], "Clients can read, but cannot write in the group g777.");
  EXPECT_EQ(overview["members"].size(), 3 * overview_groups_max);
  EXPECT_EQ(overview["members"][0]["group"], "g777");
  EXPECT_EQ(overview["resources"][0]["group"], "g777");
  EXPECT_EQ(overview_of(cluster, {}, {.filter = "g12"}, 0)["groups"]["matching"], 11);
}

TEST(Overview, ListsAFailedNodeOnceForAllItsGroups) {
  client::ClusterStatus cluster = many_groups(1'000);
  std::erase_if(cluster.members, [](const client::MemberStatus& row) { return row.peer == voters::peer_of(3); });
  cluster.members.push_back(voters::silent(3));
  const Json overview = overview_of(cluster, {}, {}, 0);
  EXPECT_EQ(overview["state"]["can_write"], true);
  ASSERT_EQ(overview["problems"]["listed"].size(), 1U);
  EXPECT_EQ(overview["problems"]["listed"][0]["count"], 1'000);
}

TEST(Overview, NamesNoNodeToAStranger) {
  client::ClusterStatus cluster = many_groups(1);
  cluster.members[0].status.condition = {
      .can_write = false, .obstacle = node::Obstacle::disk_full, .why = "it is full", .disk = {99, 100}};
  const Json overview = overview_of(cluster, {}, {.hides_nodes = true}, 0);
  EXPECT_EQ(overview["state"]["why"], "cause: disk_full; zraft health says what to do");
  EXPECT_EQ(overview["resources"][1]["used"], 99);
  EXPECT_FALSE(overview.dump().contains("h:")) << overview;
}

TEST(Overview, OfAnIdleSpareReportsNoOutage) {
  client::ClusterStatus cluster;
  cluster.nodes["h:4"].name = "n4";
  EXPECT_EQ(overview_of(cluster, {}, {}, 0)["state"]["can_write"], false);
  cluster.nodes["h:4"].status.spares = {voters::peer_of(4)};
  EXPECT_EQ(overview_of(cluster, {}, {}, 0)["state"]["verdict"], "This node is an idle spare.");
}

TEST(Activity, CountsForwardedRequestsAndHasNoValueWithoutAny) {
  Activity activity;
  monitoring::Measurements measured;
  Instant now;
  const auto sample = [&] { activity.add(now = now + Activity::interval, 0, measured.read(), std::nullopt); };
  sample();
  measured.of(monitoring::Measurements::Span::forwarded).observe(Duration::milliseconds(4), 20);
  sample();
  sample();
  const Json samples = activity.json();
  ASSERT_EQ(samples.size(), 2U);
  EXPECT_EQ(samples[0]["requests_per_second"], 10);
  EXPECT_NEAR(samples[0]["request_ms"].get<double>(), 4.5, 0.5);
  EXPECT_TRUE(samples[1]["request_ms"].is_null() && samples[1]["lag"].is_null());
  for (std::size_t more = 0; more < 2 * Activity::samples_max; ++more) sample();
  EXPECT_EQ(activity.json().size(), Activity::samples_max);
}

}  // namespace
}  // namespace zraft::http
