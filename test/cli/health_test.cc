// SPDX-License-Identifier: Apache-2.0
//
// What `zraft health` finds and advises. test/suites/careless follows the advice on real processes.
#include "zraft/health/health.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "cli/health_report.h"
#include "cli/output.h"
#include "test/cli/three_voters.h"
#include "zraft/admin/advice.h"
#include "zraft/node/recovery_point.h"
#include "zraft/raft/lineage.h"

namespace zraft::cli {
namespace {

using three_voters::member;
using three_voters::peer_of;
using three_voters::silent;

using health::Advice;
using health::Stops;
using node::Obstacle;

std::vector<health::Problem> health_problems(const std::vector<client::MemberStatus>& rows) {
  return health::problems_of({.members = rows});
}

// Returns the commands that `zraft health` advises for these rows, one on each line.
std::string commands_for(const std::vector<client::MemberStatus>& rows) {
  std::string lines;
  for (const health::Problem& problem : health_problems(rows)) {
    if (!problem.advice.command.empty()) lines += client::shell_line(problem.advice.command) + "\n";
  }
  return lines;
}

client::MemberStatus without_leader(client::MemberStatus row) {
  row.status.leader.clear();
  row.status.role = "follower";
  return row;
}

TEST(Health, NeedsALeaderAndTheAnswersOfAllVoters) {
  EXPECT_TRUE(health_problems({member(1), member(2), member(3)}).empty());
  EXPECT_EQ(health_text({}), "healthy\n");
  EXPECT_EQ(health_json({}), "{\"healthy\":true,\"problems\":[]}\n");
}

TEST(Health, NeedsAGroup) { EXPECT_TRUE(health_text(health_problems({})).starts_with("the nodes have no groups: ")); }

TEST(Health, NamesASilentVoterAndWhatToDo) {
  const auto problems = health_problems({member(1), member(2), silent(3)});
  ASSERT_EQ(problems.size(), 1U) << health_text(problems);
  EXPECT_EQ(health_text(problems),
            "group kv: n3@h:3 does not answer (no answer): start this node. If it is lost for good: zraft replace kv "
            "n3@h:3 NEW\n");
}

// A node that has lost its data answers a status request for all groups with an empty list.
TEST(Health, NamesANodeThatRunsWithoutItsMember) {
  const std::string problem =
      "group kv: n3@h:3: its node has no data for it: mount its disk and restart it; if the "
      "disk is lost, run: zraft replace kv n3@h:3 n3@h:3 --if-needed\n";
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

TEST(Health, AdvisesNoRecoveryIfStateMachinesHaveFailed) {
  std::vector rows{without_leader(member(1)), without_leader(member(2)), without_leader(member(3))};
  for (const std::size_t failed : {0U, 1U}) {
    rows[failed].status.role = "stopped";
    rows[failed].status.problem = "apply() threw: \x1b[31m\nin line 7";
  }
  EXPECT_EQ(commands_for(rows), "");
  const std::string text = health_text(health_problems(rows));
  EXPECT_TRUE(text.contains("keep their data. Mend the cause below") && !text.contains('\x1b')) << text;
  EXPECT_FALSE(status_table(rows).contains('\x1b') || status_table(rows).contains("line 7"));
}

TEST(Health, SpeaksOfALostMajorityOnlyIfMembersAreSilent) {
  client::MemberStatus one = member(1);
  client::MemberStatus two = member(2);
  client::MemberStatus three = member(3);
  for (client::MemberStatus* row : {&one, &two, &three}) row->status.leader.clear();
  const std::string elects = health_text(health_problems({one, two, three}));
  EXPECT_TRUE(elects.starts_with("group kv: no leader, so it accepts no writes: the members elect one.")) << elects;
  const std::string lost = health_text(health_problems({one, silent(2), silent(3)}));
  EXPECT_NE(lost.find("If a majority is lost for good, stop the node of n1@h:1"), std::string::npos) << lost;
}

TEST(Health, TellsAMemberThatWasRemovedWhileItsNodeDidNotRun) {
  client::MemberStatus old = member(4);
  old.address = "h:4";
  old.status.leader.clear();
  old.status.term = {6};
  old.status.membership.members.push_back({.id = {4}, .peer = peer_of(4)});
  const std::string problem =
      "group kv: n4@h:4: the group continues without it, and does not need its data: run: zraft --hosts h:4,h:3 "
      "delete-copy kv n4@h:4\n";
  EXPECT_EQ(health_text(health_problems({member(1), member(2), member(3), old})), problem);

  client::MemberStatus third = member(3);
  third.status.leader.clear();
  EXPECT_NE(health_text(health_problems({member(1), member(2), third})).find("it knows no leader"), std::string::npos);
  third.status.group_id = {99};
  client::MemberStatus rebuilt = member(1);
  rebuilt.status.membership.removed = {raft::mark_of({99})};
  EXPECT_NE(health_text(health_problems({rebuilt, member(2), third})).find("delete-copy kv n3@h:3"), std::string::npos)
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

TEST(Health, NeedsRolesThatSurviveAsManyFailuresAsTheOtherGroups) {
  std::vector<client::MemberStatus> rows{member(1), member(2), member(3)};
  for (const std::uint64_t id : {1, 2, 3}) {
    net::PeerStatus& status = rows.emplace_back(member(id)).status;
    status.group = "_roles";
    status.membership.voters = {{1}};
    if (id != 1) status.role = "learner";
  }
  EXPECT_EQ(health_text(health_problems(rows)),
            "group _roles: it survives fewer failures than kv, whose clients need it; run: zraft add _roles n2@h:2\n");
}

TEST(Health, NeedsRolesThatWorkWithoutTheNodesThatHaveLeft) {
  std::vector<client::MemberStatus> rows{member(1), member(2), member(3)};
  rows[0].status.followers.clear();
  for (client::MemberStatus& row : rows) {
    row.status.membership.members.resize(1);
    row.status.membership.voters = {{1}};
    if (row.peer != peer_of(1)) row.status.role = "removed";
  }
  for (const std::uint64_t id : {1, 2, 3}) rows.emplace_back(member(id)).status.group = "_roles";
  EXPECT_TRUE(health_text(health_problems(rows)).contains("no other group; run: zraft demote _roles n2@h:2\n"));
  rows.erase(rows.begin() + 1, rows.begin() + 3);
  EXPECT_TRUE(health_text(health_problems(rows)).contains("zraft demote _roles n2@h:2\n")) << "their data is deleted";
}

TEST(Health, DoesNotAdviseDeletingTheCopyOfAnotherGroupThatMayBeItsLast) {
  client::MemberStatus last = without_leader(member(3));
  last.status.group_id = {99};
  const std::vector rows{member(1), member(2), last};
  EXPECT_EQ(commands_for(rows), "");
  EXPECT_TRUE(health_text(health_problems(rows)).contains("two different groups have this name"));
}

TEST(Health, SaysWhatEachOfTwoGroupsHasAndDeletesNeither) {
  std::vector rows{member(1), member(2), without_leader(member(3))};
  rows[2].status.group_id = {99};
  for (client::MemberStatus& row : rows) row.status.has_revisions = true;
  rows[0].status.applied = rows[0].status.last;
  rows[0].status.group_id = rows[1].status.group_id = {7};
  rows[2].status.data_bytes = 55;
  EXPECT_EQ(commands_for(rows), "") << "the empty group may get a write at any moment";
  const std::string text = health_text(health_problems(rows));
  EXPECT_TRUE(text.contains("The first is at n1@h:1, n2@h:2, takes writes, and has never had a key")) << text;
  EXPECT_TRUE(text.contains("is at n3@h:3, has no leader, and has 100 log entries and 55 bytes of data")) << text;
  rows[0].status.data_bytes = 1;
  EXPECT_EQ(commands_for(rows), "");
}

TEST(Health, LeavesAGroupAloneThatElectsBesideTheCopyOfAnEarlierOne) {
  std::vector rows{member(1), member(2), member(3), member(4)};
  for (client::MemberStatus& row : rows) row = without_leader(row);
  rows[3].status.group_id = {99};
  rows[3].status.last = {500};
  EXPECT_EQ(commands_for(rows), "");
}

TEST(Health, AdvisesNoRecoveryWhileTheGroupForms) {
  std::vector rows{without_leader(member(1)), without_leader(member(2)), without_leader(member(3))};
  rows[1].status.role = rows[2].status.role = "forming";
  EXPECT_EQ(commands_for(rows), "");
}

TEST(Health, NamesAMemberWithTooLittleMemory) {
  std::vector rows{member(1), member(2), member(3)};
  rows[0].status.memory_needed = 200 << 20;
  EXPECT_TRUE(health_problems(rows).empty());
  rows[0].status.too_small = {rows[2].status.self};
  const std::string text = health_text(health_problems(rows));
  EXPECT_TRUE(text.contains(rows[2].peer + " has too little memory") && text.contains("200 MiB")) << text;
  rows[0].status.too_small.clear();
  rows[2].error = {Code::io, "refused"};
  EXPECT_TRUE(health_text(health_problems(rows)).contains("start this node, with at least 200 MiB"));
}

TEST(Health, ShowsTheConditionOfTheLeaderAsThatOfTheGroup) {
  std::vector rows{member(1), member(2), member(3)};
  for (client::MemberStatus& row : rows) {
    row.status.condition = {.can_write = false, .obstacle = Obstacle::quota, .why = "the store is full"};
  }
  EXPECT_EQ(health_text(health_problems(rows)), "group kv: the store is full\n");
  EXPECT_TRUE(health_json(health_problems(rows)).contains(R"("stops":"writes","cause":"quota")"));
}

TEST(Health, DoesNotSayThatWritesStopAtTheDiskOfAFollower) {
  std::vector rows{member(1), member(2), member(3)};
  rows[1].status.condition = {.obstacle = Obstacle::disk_full, .why = "its disk is full"};
  rows[1].status.problem = "its disk is full";
  const auto problems = health_problems(rows);
  EXPECT_EQ(health_text(problems), "group kv: n2@h:2: its disk is full\n");
  EXPECT_EQ(problems.at(0).stops, Stops::nothing);
  EXPECT_EQ(problems.at(0).cause, Obstacle::disk_full);
}

TEST(Health, SaysThatWritesStopIfNoVoterHasRoomToLead) {
  std::vector rows{member(1), member(2), member(3)};
  for (client::MemberStatus& row : rows) {
    EXPECT_EQ(std::ranges::count(health_problems(rows), Stops::writes, &health::Problem::stops), 0);
    row.status.condition = {.obstacle = Obstacle::disk_nearly_full, .why = "its disk is nearly full"};
  }
  EXPECT_EQ(std::ranges::count(health_problems(rows), Stops::writes, &health::Problem::stops), 1);
}

TEST(Health, NamesANodeThatIsNotReadyBesideHealthyGroups) {
  client::ClusterStatus cluster{.members = {member(1), member(2), member(3)}};
  cluster.nodes["h:1"] = {.name = "n1", .status = {.problem = "it lacks a member", .silent_peer = peer_of(5)}};
  const auto problems = health::problems_of(cluster);
  EXPECT_EQ(health_text(problems), "n1@h:1 is not ready: it lacks a member\n");
  EXPECT_EQ(problems.at(0).advice.action, Advice::Action::start);
  EXPECT_EQ(problems.at(0).advice.node, peer_of(5));
}

TEST(Health, SaysThatAGroupWithoutALeaderServesNothing) {
  const auto problems = health_problems({without_leader(member(1)), silent(2), silent(3)});
  EXPECT_EQ(std::ranges::count(problems, Stops::everything, &health::Problem::stops), 1);
  EXPECT_EQ(problems.at(0).cause, Obstacle::no_leader);
  EXPECT_EQ(health_problems({silent(1)}).at(0).stops, Stops::everything);
  EXPECT_EQ(health_problems({member(1), member(2), silent(3)}).at(0).stops, Stops::nothing);
}

TEST(Health, AdvisesToWaitOnlyWhileAnElectionCanSucceed) {
  std::vector rows{without_leader(member(1)), without_leader(member(2)), without_leader(member(3))};
  EXPECT_EQ(health_problems(rows).at(0).advice.action, Advice::Action::wait);
  std::swap(rows[0].address, rows[1].address);
  EXPECT_EQ(health_problems(rows).at(0).advice.action, Advice::Action::wait) << "the others reach the third";
  std::swap(rows[1].address, rows[2].address);
  EXPECT_EQ(health_problems(rows).at(0).advice.action, Advice::Action::decide);
  EXPECT_TRUE(health_problems(rows).at(0).text.contains("n1@h:1 answers at h:2"));

  rows = {without_leader(member(1)), without_leader(member(2)), without_leader(member(3))};
  for (client::MemberStatus& row : rows) row.status.condition.obstacle = Obstacle::no_leader;
  EXPECT_EQ(health_problems(rows).at(0).advice.action, Advice::Action::decide);
  EXPECT_EQ(health_problems({member(1), member(2), rows[2]}).at(0).advice.action, Advice::Action::decide);
}

TEST(Health, LetsNoScriptReviveAGroupWhoseCopiesWereDeleted) {
  client::ClusterStatus cluster{.members = {without_leader(member(3))}};
  EXPECT_EQ(health::problems_of(cluster).at(0).advice.action, Advice::Action::run_stopped);
  cluster.nodes["h:1"].deleted = {"kv"};
  EXPECT_EQ(health::problems_of(cluster).at(0).advice.action, Advice::Action::decide);
}

TEST(Health, NeedsSparesThatAnswerAndAcceptsPausedOnes) {
  client::ClusterStatus cluster{.members = {member(1), member(2), member(3)}};
  cluster.nodes["h:1"] = {.name = "n1", .status = {.spares = {peer_of(4)}}};
  cluster.nodes["h:4"] = {.name = "n4", .status = {.is_paused = true}};
  EXPECT_EQ(health_text(health::problems_of(cluster), health::spares_of(cluster)),
            "healthy\nnote: the spare n4@h:4 is paused until you run: zraft spares resume\n");
  cluster.members[2] = silent(3);
  EXPECT_TRUE(health_text(health::problems_of(cluster)).contains("No spare replaces it until"));
  cluster.members[2] = member(3);
  cluster.nodes["h:4"].name = "other";
  EXPECT_TRUE(health_text(health::problems_of(cluster)).contains("is named other"));
  cluster.nodes.erase("h:4");
  cluster.members.emplace_back(silent(4)).address = "h:4";
  const auto problems = health::problems_of(cluster);
  ASSERT_EQ(problems.size(), 1U) << health_text(problems);
  EXPECT_TRUE(problems[0].text.starts_with("the spare n4@h:4 does not answer"));
  EXPECT_EQ(problems[0].advice.action, Advice::Action::start);
}

TEST(Health, SaysThatClientsCannotFindAGroupThatOnlyASpareKnows) {
  client::ClusterStatus cluster{.members = {member(1), member(2), member(3)}, .hosts = {"h:8", "h:1"}};
  cluster.nodes["h:8"].name = "n8";
  cluster.nodes["h:1"].name = "n1";
  EXPECT_TRUE(health::problems_of(cluster).empty());
  cluster.hosts.pop_back();
  const auto problems = health::problems_of(cluster);
  ASSERT_EQ(problems.size(), 1U);
  EXPECT_EQ(client::shell_line(problems[0].advice.command), "zraft --hosts h:3 add kv n8@h:8");
}

TEST(Health, AdvisesNoRecoveryBesideADamagedCopy) {
  std::vector rows{without_leader(member(1)), without_leader(member(2))};
  rows[0].status.role = "damaged";
  rows[0].status.last = {};
  EXPECT_EQ(commands_for(rows), "");
  EXPECT_TRUE(health_text(health_problems(rows)).contains("may have the newest copy"));
}

TEST(Health, FindsACopyThatIsNewerThanTheRecoveredOne) {
  std::vector rows{member(1), member(2), member(3), without_leader(member(4))};
  rows[3].status.group_id = {99};
  rows[3].status.role = "removed";
  rows[3].status.last_term = {7};
  rows[0].status.membership.removed = node::marks_of_recovery({99}, {{7}, {100}});
  EXPECT_TRUE(health_problems(rows).empty());
  rows[3].status.last = {101};
  EXPECT_TRUE(health_text(health_problems(rows)).contains("has a newer copy"));
  EXPECT_EQ(commands_for(rows), "");
}

TEST(Health, NamesTheCopyOfARemovedMemberIfItFindsNothingElse) {
  client::MemberStatus removed = without_leader(member(4));
  removed.status.role = "removed";
  EXPECT_TRUE(health_problems({member(1), member(2), member(3), removed}).empty());
  EXPECT_EQ(commands_for({removed}), "zraft recover kv --data DIR --peer n4@h:4\n");
}

TEST(Health, FindsTwoGroupsThatBothLead) {
  std::vector rows{member(1), member(2)};
  for (client::MemberStatus& row : rows) {
    row.status.group_id = {row.status.self.value};
    row.status.membership = raft::membership_of({{row.status.self, row.peer}});
    row.status.role = "leader";
    row.status.leader = row.peer;
  }
  EXPECT_TRUE(health_text(health_problems(rows)).contains("both take writes"));
}

TEST(Health, AdvisesARecoveryOnlyAtTheNewestCopyAndWhenAllNodesAnswer) {
  std::vector rows{without_leader(member(1)), without_leader(member(2))};
  EXPECT_EQ(commands_for(rows), "") << "two voters elect a leader";
  rows[0].status.role = "incomplete";
  rows[0].status.last_term = {6};
  rows[1].status.last_term = {7};
  rows[1].status.last = {99};
  EXPECT_EQ(commands_for(rows), "zraft recover kv --data DIR --apply\n");
  EXPECT_EQ(health_problems(rows).front().advice.node, peer_of(2));
  rows[0].status.serves_only_peers = true;
  EXPECT_EQ(commands_for(rows), "--force-new-cluster\n");
  rows.push_back(silent(3));
  EXPECT_EQ(commands_for(rows), "");
}

TEST(Health, AdvisesToStartASilentNodeOfAnotherGroupBeforeARecovery) {
  for (const bool votes : {true, false}) {
    client::MemberStatus other = member(1);
    other.status.group = "orders";
    other.status.membership.members = {{.id = {1}, .peer = peer_of(1)}, {.id = {4}, .peer = peer_of(4)}};
    other.status.membership.voters = {{1}};
    if (votes) other.status.membership.voters.push_back({4});
    const auto problems = health_problems({without_leader(member(1)), other, silent(4)});
    ASSERT_GE(problems.size(), 2U) << health_text(problems);
    EXPECT_EQ(problems[0].advice.action, Advice::Action::start) << health_text(problems);
    EXPECT_EQ(problems[0].advice.node, peer_of(4));
    EXPECT_EQ(problems[1].advice.action, Advice::Action::run_stopped) << health_text(problems);
  }
}

TEST(Health, AdvisesOnlyCommandsThatTheNodesTake) {
  std::vector rows{member(1), member(2), silent(3)};
  rows[0].status.serves_only_peers = true;
  const std::string text = health_text(health_problems(rows));
  EXPECT_TRUE(text.contains("etcdctl member remove 3") && !text.contains("zraft")) << text;
}

TEST(Health, GivesItsAdviceAsWordsWithTheOptionsOfTheCaller) {
  std::vector rows{member(1), member(2)};
  for (client::MemberStatus& row : rows) row.status.group = "-a b";
  const std::string json = health_json(health_problems(rows), {"--tls-ca", "ca"});
  EXPECT_TRUE(json.contains(R"("action":"run")")) << json;
  EXPECT_TRUE(json.contains(
      R"(["zraft","--tls-ca","ca","--hosts","h:2","replace","--if-needed","--","-a b","n3@h:3","n3@h:3"])"))
      << json;
  EXPECT_EQ(client::shell_line({"it's", "", "$HOME"}), R"('it'\''s' '' '$HOME')");
}

}  // namespace
}  // namespace zraft::cli
