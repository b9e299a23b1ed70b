// SPDX-License-Identifier: Apache-2.0
//
// The reports of `zraft health`, `zraft top` and `zraft why`, made from the statuses of a group with three voters.
#include "cli/monitoring_report.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace zraft::cli {
namespace {

constexpr std::int64_t noon_ms = 1'772'366'400'000;  // 2026-03-01T12:00:00Z

std::string peer_of(std::uint64_t id) { return "n" + std::to_string(id) + "@h:" + std::to_string(id); }

client::MemberStatus member(std::uint64_t id) {
  client::MemberStatus row{.peer = peer_of(id), .host = {}, .version = {}, .error = {}, .status = {}};
  row.status.group = "kv";
  row.status.peer = row.peer;
  row.status.self = {id};
  row.status.role = id == 1 ? "leader" : "follower";
  row.status.leader = peer_of(1);
  row.status.term = {7};
  row.status.last = row.status.durable = row.status.commit = {100};
  for (const std::uint64_t one : {1, 2, 3}) {
    row.status.membership.members.push_back({.id = {one}, .peer = peer_of(one)});
    row.status.membership.voters.push_back({one});
  }
  if (id == 1) row.status.followers = {{.id = {2}, .match = {100}}, {.id = {3}, .match = {40}}};
  return row;
}

client::MemberStatus silent(std::uint64_t id) {
  return {.peer = peer_of(id), .host = {}, .version = {}, .error = {Code::timeout, "no answer"}, .status = {}};
}

TEST(Health, NeedsALeaderAndTheAnswersOfAllVoters) {
  EXPECT_TRUE(health_problems({member(1), member(2), member(3)}).empty());
  EXPECT_EQ(health_text({}), "healthy\n");
  EXPECT_EQ(health_json({}), "{\"healthy\":true,\"problems\":[]}\n");
}

TEST(Health, NeedsAGroup) {
  EXPECT_TRUE(health_text(health_problems({})).starts_with("the nodes have no groups: "));
}

TEST(Health, NamesASilentVoterAndWhatToDo) {
  const auto problems = health_problems({member(1), member(2), silent(3)});
  ASSERT_EQ(problems.size(), 1U) << health_text(problems);
  EXPECT_EQ(health_text(problems),
            "group kv: n3@h:3 does not answer (no answer): start this node. If it is lost for good: zraft replace kv "
            "n3@h:3 NEW\n");
}

// Asked for all groups, a node that has lost its data answers without any.
TEST(Health, NamesANodeThatRunsWithoutItsMember) {
  const std::string problem =
      "group kv: n3@h:3: its node has no data for it: mount its disk and restart it; if the "
      "disk is lost, run: zraft replace kv n3@h:3 n3@h:3\n";
  EXPECT_EQ(health_text(health_problems({member(1), member(2)})), problem);
  client::MemberStatus other = member(3);
  other.status.group = "locks";
  other.status.membership = {};
  EXPECT_EQ(health_text(health_problems({member(1), member(2), other})), problem) << "only one of its groups is lost";

  client::MemberStatus empty = silent(3);
  empty.error = {Code::not_found, "node n3 has no group kv; create it first"};
  EXPECT_EQ(health_text(health_problems({empty})),
            "n3@h:3: node n3 has no group kv; create it first; check --hosts and --group\n");
}

TEST(Health, SpeaksOfALostMajorityOnlyIfMembersAreSilent) {
  client::MemberStatus one = member(1);
  client::MemberStatus two = member(2);
  client::MemberStatus three = member(3);
  for (client::MemberStatus* row : {&one, &two, &three}) row->status.leader.clear();
  const std::string elects = health_text(health_problems({one, two, three}));
  EXPECT_TRUE(elects.starts_with("group kv: no leader, so it accepts no writes: the members elect one.")) << elects;
  const std::string lost = health_text(health_problems({one, silent(2), silent(3)}));
  EXPECT_NE(lost.find("If a majority is lost for good, see zraft recover"), std::string::npos) << lost;
}

TEST(Health, TellsAMemberThatWasRemovedWhileItsNodeDidNotRun) {
  client::MemberStatus old = member(4);
  old.address = "h:4";
  old.status.leader.clear();
  old.status.term = {6};
  old.status.membership.members.push_back({.id = {4}, .peer = peer_of(4)});
  const std::string problem =
      "group kv: n4@h:4: the group continues without it, and does not need its data: run: zraft --hosts h:4 destroy kv "
      "n4@h:4\n";
  EXPECT_EQ(health_text(health_problems({member(1), member(2), member(3), old})), problem);

  client::MemberStatus third = member(3);
  third.status.leader.clear();
  EXPECT_NE(health_text(health_problems({member(1), member(2), third})).find("it knows no leader"), std::string::npos);
  third.status.group_id = {99};
  third.address = "h:3";
  EXPECT_NE(health_text(health_problems({member(1), member(2), third})).find("destroy kv n3@h:3"), std::string::npos)
      << "the group was rebuilt under another id";
}

TEST(Health, NeedsMembersThatCanVote) {
  client::MemberStatus loading = member(3);
  loading.status.role = "loading";
  loading.status.leader.clear();
  loading.status.membership = {};
  const std::string text = health_text(health_problems({member(1), member(2), loading}));
  EXPECT_NE(text.find("group kv: n3@h:3: it is still loading its data"), std::string::npos) << text;
}

TEST(Health, NeedsALeaderAndMembersWithoutProblems) {
  client::MemberStatus left = member(2);
  left.status.leader.clear();
  left.status.problem = "its disk failed";
  const std::string text = health_text(health_problems({silent(1), left, silent(3)}));
  for (const char* part : {"group kv: no leader", "n2@h:2: its disk failed", "n1@h:1 does not", "n3@h:3 does not"}) {
    EXPECT_NE(text.find(part), std::string::npos) << text;
  }
  EXPECT_EQ(std::ranges::count(text, '\n'), 4);
}

TEST(Health, NamesASilentNodeWithoutGroups) {
  EXPECT_EQ(health_problems({member(1), member(2), member(3), silent(4)}).size(), 1U);
  EXPECT_EQ(health_problems({silent(4)}).size(), 1U);
}

TEST(Health, NeedsAMemberOfTheRolesOnEachNode) {
  std::vector<client::MemberStatus> rows{member(1), member(2), member(3)};
  for (const std::uint64_t id : {1, 2, 3}) {
    rows.push_back(member(id));
    rows.back().status.group = "_roles";
  }
  EXPECT_TRUE(health_problems(rows).empty());
  for (std::size_t at : {3, 4, 5}) {
    rows[at].status.membership.members.pop_back();
    rows[at].status.membership.voters.pop_back();
  }
  rows[5].status.role = "removed";
  EXPECT_EQ(health_text(health_problems(rows)),
            "group _roles: n3@h:3: its node does not know what clients may do; run: zraft add _roles n3@h:3\n");
}

TEST(Top, ShowsRatesLagAndTheDurationOfSyncs) {
  const std::vector<client::MemberStatus> before{member(1), member(2), silent(3)};
  std::vector<client::MemberStatus> now = before;
  now[0].status.commit = {2'100};
  now[0].status.last = now[0].status.durable = {2'100};
  now[0].status.followers[0].match = {2'095};
  now[1].status.log_syncs = 4;
  now[1].status.log_sync_us = 3'000;
  EXPECT_EQ(top_frame(before, now, Duration::seconds(2), 0),
            "GROUP  MEMBER  ROLE         TERM  COMMITS_PER_SECOND  LAG  SYNC_MS  PROBLEM\n"
            "kv     n1@h:1  leader       7     1000                0    -        -\n"
            "kv     n2@h:2  follower     7     -                   5    0.75     -\n"
            "-      n3@h:3  unreachable  -     -                   -    -        no answer\n");
  EXPECT_EQ(
      top_json(before, now, Duration::seconds(2)),
      R"({"members":[{"group":"kv","member":"n1@h:1","role":"leader","term":7,"commits_per_second":1000,"lag":0,)"
      R"("sync_ms":null,"problem":""},{"group":"kv","member":"n2@h:2","role":"follower","term":7,)"
      R"("commits_per_second":null,"lag":5,"sync_ms":0.75,"problem":""},{"group":"","member":"n3@h:3",)"
      R"("role":"unreachable","term":null,"commits_per_second":null,"lag":null,"sync_ms":null,"problem":"no answer"}]})"
      "\n");
  const std::string part = top_frame(before, now, Duration::seconds(2), 2);
  EXPECT_EQ(std::ranges::count(part, '\n'), 2);
}

TEST(Why, MergesTheHistoriesOfTheMembers) {
  client::MemberStatus one = member(1);
  client::MemberStatus two = member(2);
  one.status.leader_changes = {{{6}, peer_of(2), 60'000, ""}, {{7}, peer_of(1), 2'000, "n2 was silent for 412 ms"}};
  two.status.leader_changes = {{{5}, peer_of(3), 86'400'000, ""},
                               {{6}, peer_of(2), 60'010, "n3 was silent for 500 ms"},
                               {{6}, "", 3'000, "n2 stepped down: no contact with a quorum"},
                               {{7}, peer_of(1), 1'990, ""}};
  const auto lines = client::leader_lines({one, two, silent(3)}, noon_ms);
  EXPECT_EQ(
      why_text(lines),
      "2026-02-28 12:00:00 n3 leads term 5: the reason is not known, because n3 does not answer or was restarted\n"
      "11:58:59 n2 leads term 6: n3 was silent for 500 ms\n"
      "11:59:57 n2 stepped down: no contact with a quorum\n"
      "11:59:58 n1 leads term 7: n2 was silent for 412 ms\n");
  EXPECT_NE(client::text_of("kv", lines).find(R"({"time":"2026-03-01T11:59:58Z","term":7,"leader":"n1@h:1",)"),
            std::string::npos);
}

}  // namespace
}  // namespace zraft::cli
