// SPDX-License-Identifier: Apache-2.0
//
// Hosts form, join and repair a group by themselves, and respect what an operator has done on purpose. The simulator's
// runs with --forming cover the faults.
#include "zraft/host/forming/formations.h"

#include <gtest/gtest.h>

#include "test/host/five_hosts.h"
#include "zraft/admin/first_ids.h"
#include "zraft/host/forming/spares.h"

namespace zraft::host::test {
namespace {

class Formation : public FiveHosts {
 protected:
  void name_spares() {
    for (HostWorld& host : hosts_) {
      host.options.spares = {peer(3), peer(4)};
      host.options.spare_after = Duration::seconds(4);
      host.options.snapshots.entries = 2;
      host.options.log_bytes_retained = 0;
      host.restart();
    }
  }
};

TEST_F(Formation, OneCallGivesAllPeersTheirMembersWithPrioritiesAndNotes) {
  wanted_.priorities = {{peer(1), 5}, {peer(2), 0}};
  wanted_.notes = {{peer(2), "third"}};
  ASSERT_EQ(ensure(3).text, "");
  EXPECT_TRUE(votes(0) && votes(1) && votes(2));
  EXPECT_EQ(status(0).leader, peer(1));
  EXPECT_EQ(raft::note_of(status(0).membership, status(2).self), "third");
  EXPECT_EQ(status(3).role, "");
}

TEST_F(Formation, RefusesAGroupThatCannotBeFormed) {
  wanted_.priorities = {{peer(3), 5}};
  EXPECT_EQ(ensure(0).code, Code::bad_request);
  wanted_ = {.name = "kv", .peers = {peer(0), "other@n2:1"}};
  EXPECT_TRUE(has(ensure(0).text, "is named n2"));
  wanted_ = {.name = "another", .peers = {peer(0), peer(1)}, .backend = "none"};
  EXPECT_TRUE(has(ensure(0).text, "has no backend"));
}

TEST_F(Formation, NeedsAllPeersUnlessAMajorityIsAllowed) {
  hosts_[2].end();
  EXPECT_TRUE(has(ensure(0).text, "Missing: " + peer(2)));
  wanted_.founds_with_majority = true;
  ASSERT_EQ(ensure(0).text, "");
  hosts_[2].must_start();
  ASSERT_EQ(ensure(2).text, "");
  run_seconds(1);
  EXPECT_TRUE(votes(2));
}

TEST_F(Formation, GoesOnAfterTheCallHasTimedOut) {
  hosts_[2].end();
  EXPECT_EQ(ensure(0).code, Code::all_failed);
  EXPECT_EQ(ensure(1).code, Code::all_failed);
  hosts_[2].must_start();
  ASSERT_EQ(hosts_[2].host().peers().size(), 0U);
  ASSERT_EQ(ensure(2).text, "");
  EXPECT_TRUE(votes(0) && votes(1) && votes(2));
}

TEST_F(Formation, ForgetsTheDesiredGroupOfAClientThatHasGone) {
  hosts_[2].end();
  EXPECT_EQ(ensure(3, /*is_program=*/false).code, Code::all_failed);
  EXPECT_EQ(status(0).role, "forming");
  run_seconds(15);
  EXPECT_EQ(status(0).role, "");
}

TEST_F(Formation, TheFirstNodeOfAGrownGroupDoesNotBeginAgain) {
  wanted_.peers = {peer(0)};
  ASSERT_EQ(ensure(0).text, "");
  ASSERT_TRUE(change({.voters = {peer(1), peer(2)}}));
  wipe(0);
  ASSERT_EQ(ensure(0).text, "");
  EXPECT_EQ(status(0).group_id, status(1).group_id);
}

TEST_F(Formation, ARemovedMemberStaysOutAndIsTold) {
  ASSERT_EQ(ensure(0).text, "");
  ASSERT_TRUE(change({.gone = {peer(2)}}));
  run_seconds(5);
  EXPECT_TRUE(has(ensure(2).text, "was removed"));
  EXPECT_EQ(ensure(0).text, "") << "the others are not affected";
  wipe(2);
  EXPECT_EQ(ensure(2).code, Code::not_found);
  run_seconds(15);
  EXPECT_EQ(status(2).role, "");
}

// The node with the lowest id founds a group, so the test tries each of the two nodes as the one that has seen it.
TEST_F(Formation, ANodeThatHasSeenItsGroupHelpsToFoundNoOtherWhileThatGroupIsAway) {
  wanted_.founds_with_majority = true;
  ASSERT_EQ(ensure(0).text, "");
  ASSERT_TRUE(change({.gone = {peer(1), peer(2)}}));
  for (const auto& [witness, other] : {std::pair(1U, 2U), std::pair(2U, 1U)}) {
    wipe(witness);
    EXPECT_EQ(ensure(witness).code, Code::not_found);
    hosts_[0].end();
    wipe(other);
    EXPECT_TRUE(has(ensure(witness).text, "has had a group of this name in use"));
    EXPECT_NE(ensure(other).code, Code::ok);
    EXPECT_EQ(status(other).role, "forming");
    hosts_[0].must_start();
    run_seconds(2);
  }
  wipe(0);
  EXPECT_EQ(ensure(0).text, "") << "the group is gone, so a new one may begin";
}

TEST_F(Formation, ANewPeerNeedsNoMemberYetEvenBesideASilentNode) {
  ASSERT_EQ(ensure(0).text, "");
  hosts_[0].world.pause(hosts_[2].id, Duration::seconds(60));
  wanted_.peers.push_back(peer(3));
  EXPECT_EQ(ensure(3).text, "");
  EXPECT_EQ(status(3).role, "");
}

TEST_F(Formation, ANewPeerThatDoesNotListTheLeaderTellsASlowCallerThatItNeedsNoMember) {
  ASSERT_EQ(ensure(0).text, "");
  ASSERT_TRUE(change({.priorities = {{peer(2), 5}}}));
  run_seconds(5);
  ASSERT_TRUE(status(2).is(net::MemberRole::leader));
  const net::EnsureGroup desired{.group = "kv",
                                 .backend = "memory",
                                 .peer = peer(3),
                                 .first = raft::membership_of({{{1}, peer(0)}, {{2}, peer(1)}, {{3}, peer(3)}}),
                                 .is_lasting = true};
  EXPECT_EQ(hosts_[3].told(desired).error.code, Code::timeout) << "only the leader is sure to know the members";
  run_seconds(1);
  EXPECT_EQ(hosts_[3].told(desired).error.text, "");
}

TEST_F(Formation, NodesOfDifferentClustersFoundNothing) {
  for (const std::size_t n : {0U, 1U, 2U}) {
    hosts_[n].options.cluster = n == 2 ? "b" : "a";
    hosts_[n].restart();
  }
  EXPECT_EQ(ensure(0).code, Code::wrong_owner);
  run_seconds(5);
  for (const std::size_t n : {0U, 1U, 2U}) EXPECT_TRUE(hosts_[n].host().peers().empty());
}

TEST_F(Formation, ANodeThatIsDestroyedWhileItWaitsStaysOut) {
  ASSERT_EQ(ensure(0).text, "");
  for (const std::size_t n : {0U, 1U}) hosts_[n].end();
  wipe(2);
  EXPECT_EQ(ensure(2).code, Code::all_failed);
  const net::PeerStatus candidate = status(2);
  ASSERT_EQ(hosts_[2].told(net::DestroyPeer{"kv", candidate.group_id, candidate.self}).error.text, "");
  for (const std::size_t n : {0U, 1U}) hosts_[n].must_start();
  EXPECT_EQ(ensure(2).code, Code::not_found);
  hosts_[2].restart();
  hosts_[2].host().formations().announce({.group = "kv"});
  EXPECT_EQ(status(2).role, "") << "the others would count it for a new group";
}

TEST_F(Formation, NodesBeginAgainIfAnUndoHasEndedHalfWay) {
  net::StartPeer first{.group = "kv", .group_id = {7}, .backend = "memory", .self = {1}, .peer = peer(0)};
  first.membership = raft::membership_of({{{1}, peer(0)}, {{2}, peer(1)}});
  ASSERT_EQ(hosts_[0].told(first).error.text, "");
  ASSERT_EQ(hosts_[1].told(net::UndoPeer{"kv", {7}, {2}}).error.text, "");
  wanted_.peers.pop_back();
  EXPECT_EQ(ensure(1).text, "");
  EXPECT_TRUE(votes(0) && votes(1));
  EXPECT_NE(status(1).self, raft::NodeId{2});
}

TEST_F(Formation, AnEmptyMemberGivesWayOnlyIfTheNodeOfItsFounderHasNoMember) {
  const net::EnsureGroup desired{.group = "kv", .backend = "memory", .first = raft::membership_of({{{1}, peer(0)}})};
  for (const auto& [n, founder] : {std::pair<std::size_t, std::string>(1, peer(0)), {2, "moved@n1:1"}}) {
    const net::StartPeer start{"kv", {7}, "memory", {n + 1}, peer(n), raft::membership_of({{{1}, founder}})};
    ASSERT_EQ(hosts_[n].told(start).error.text, "");
    hosts_[n].told(desired);
    run_seconds(3);
    EXPECT_EQ(status(n).backend.empty(), founder == peer(0)) << founder;
  }
}

TEST_F(Formation, AnEmptyMemberThatKnowsOnlyAFollowerGivesWayToItsSuccessor) {
  wanted_.priorities = {{peer(0), 5}};
  ASSERT_EQ(ensure(0).text, "");
  run_seconds(3);
  const raft::NodeId first = status(2).self;
  wipe(2);
  ASSERT_EQ(ensure(2).text, "");
  wipe(2);
  const raft::Membership of_follower = raft::membership_of({{status(1).self, peer(1)}});
  ASSERT_EQ(hosts_[2].told(net::StartPeer{"kv", status(0).group_id, "memory", first, peer(2), of_follower}).error.text,
            "");
  EXPECT_EQ(ensure(2).text, "");
  EXPECT_TRUE(votes(2));
}

TEST_F(Formation, ADestroyedMemberStaysAwayUntilItIsReplaced) {
  ASSERT_EQ(ensure(0).text, "");
  ASSERT_TRUE(destroy({.peer = peer(2)}));
  hosts_[2].restart();
  EXPECT_EQ(ensure(0).text, "");
  EXPECT_TRUE(has(ensure(2).text, " replace kv n3@n3:1 n3@n3:1 --if-needed"));
  EXPECT_EQ(status(2).role, "");
  ASSERT_TRUE(change({.voters = {peer(2)}, .gone = {peer(2)}}));
  EXPECT_EQ(ensure(2).text, "");
}

TEST_F(Formation, ADestroyedGroupBeginsAgainOnlyWhenSomebodyAsksForThat) {
  ASSERT_EQ(ensure(0).text, "");
  ASSERT_TRUE(destroy());
  ASSERT_EQ(ensure(1).text, "") << "this program has seen the end of the group";
  ASSERT_TRUE(destroy());
  for (HostWorld& host : hosts_) host.restart();
  for (const std::size_t n : {0U, 1U, 2U}) EXPECT_TRUE(has(ensure(n).text, "destroyed here on purpose"));
  run_seconds(5);
  EXPECT_EQ(status(0).role + status(1).role + status(2).role, "");
  EXPECT_EQ(ensure(3, /*is_program=*/false).text, "");
}

TEST_F(Formation, ADamagedListOfDestroyedMembersIsReported) {
  ASSERT_EQ(ensure(0).text, "");
  ASSERT_TRUE(destroy({.peer = peer(2)}));
  hosts_[2].end();
  hosts_[2].overwrite(hosts_[2].paths("destroyed/").at(0), "damaged");
  hosts_[2].must_start();
  EXPECT_TRUE(std::ranges::any_of(hosts_[2].said, [](const auto& line) { return has(line, "is damaged"); }));
}

TEST_F(Formation, NodesOfAnEarlierVersionGetTheirGroupFromTheCaller) {
  hosts_[1].options.version = versions::v12;
  hosts_[1].restart();
  ASSERT_EQ(ensure(0).text, "");
  run_seconds(2);
  EXPECT_TRUE(votes(0) && votes(1) && votes(2));
  EXPECT_EQ(status(0).version, versions::v12);
}

TEST_F(Formation, ASpareReplacesADeadVoterOfAnIdleGroupAndNoOther) {
  wanted_.priorities = {{peer(0), 3}, {peer(2), 2}};
  for (HostWorld& host : hosts_) {
    host.options.spares = {"n9@n9:1", peer(3)};
    host.options.spare_after = Duration::seconds(20);
    host.restart();
  }
  ASSERT_EQ(ensure(0).text, "");
  run_seconds(100);
  hosts_[2].end();
  run_seconds(18);
  EXPECT_EQ(status(3).role, "") << "it is too early";
  run_seconds(40);
  ASSERT_TRUE(votes(3));
  const raft::Membership now = status(0).membership;
  EXPECT_EQ(now.members.size(), 3U);
  EXPECT_EQ(now.find(status(3).self)->priority, 2U);
}

TEST_F(Formation, APausedSpareWaitsAlsoAfterItsRestart) {
  name_spares();
  ASSERT_EQ(ensure(0).text, "");
  for (const std::size_t spare : {3U, 4U}) {
    ASSERT_EQ(hosts_[spare].told(net::PauseSpare{}).error.code, Code::ok);
    hosts_[spare].end(sim::Ending::power_lost);
    hosts_[spare].must_start();
  }
  hosts_[2].end();
  run_seconds(30);
  EXPECT_EQ(status(3).role + status(4).role, "");
  ASSERT_EQ(hosts_[4].told(net::PauseSpare{.is_paused = false}).error.code, Code::ok);
  run_seconds(30);
  EXPECT_TRUE(votes(4));
  EXPECT_EQ(status(3).role, "");
}

TEST_F(Formation, ANodeIsNotReadyUntilItHasAllItsMembersAgain) {
  const auto problem = [this] { return std::get<net::Status>(hosts_[2].told(net::GetNodeStatus{}).body).node.problem; };
  for (const char* name : {"orders", "kv"}) {
    wanted_.name = name;
    ASSERT_EQ(ensure(0).text, "");
  }
  run_seconds(5);
  EXPECT_EQ(problem(), "");
  wipe(2);
  ASSERT_EQ(ensure(2).text, "");
  EXPECT_NE(problem(), "");
  hosts_[2].restart();
  run_seconds(3);
  EXPECT_TRUE(has(problem(), "count it as a voter: orders.")) << problem();
  hosts_[0].end();
  hosts_[1].end();
  run_seconds(30);
  EXPECT_TRUE(has(problem(), "orders")) << "silence is no cure";
  EXPECT_TRUE(has(problem(), "no longer answers: start its node")) << problem();
  hosts_[0].must_start();
  hosts_[1].must_start();
  wanted_.name = "orders";
  ASSERT_EQ(ensure(2).text, "");
  EXPECT_EQ(problem(), "");
}

TEST_F(Formation, TheCopyOfADestroyedGroupKeepsNoNodeFromBeingReady) {
  ASSERT_EQ(ensure(0).text, "");
  hosts_[2].end();
  EXPECT_EQ(destroy().error().code, Code::io) << "a timeout would mean that nothing was changed";
  hosts_[2].must_start();
  run_seconds(10);
  EXPECT_EQ(std::get<net::Status>(hosts_[0].told(net::GetNodeStatus{}).body).node.problem, "");
}

TEST_F(Formation, GroupsWithoutAUsableSpareHoldUpNoOthers) {
  for (HostWorld& host : hosts_) {
    host.options.spares = {peer(3)};
    host.options.spare_after = Duration::seconds(4);
    host.restart();
  }
  wanted_.priorities = {{peer(0), 2}};
  for (const std::size_t n : {0U, 1U, 2U}) {
    hosts_[n].backends["other"] = hosts_[n].backends.at("memory");
    hosts_[n].restart();
  }
  for (int group = 0; group < 24; ++group) {
    wanted_.name = "g" + std::to_string(group);
    wanted_.backend = group < 20 ? "other" : "memory";
    ASSERT_EQ(ensure(0).text, "");
  }
  hosts_[2].end();
  run_seconds(10);
  EXPECT_EQ(hosts_[3].host().peers().size(), 4U);
}

TEST_F(Formation, ASpareThatCannotCatchUpHoldsUpNoOther) {
  name_spares();
  ASSERT_EQ(ensure(0).text, "");
  hosts_[2].end();
  const Instant deadline = hosts_[0].loop().now() + Duration::seconds(60);
  while (status(3).backend.empty() && hosts_[0].loop().now() < deadline) hosts_[0].run(Duration::microseconds(50));
  ASSERT_NE(status(3).backend, "");
  hosts_[3].disk.gate().close();
  run_seconds(20);
  EXPECT_TRUE(votes(4));
  hosts_[3].disk.gate().open();
}

TEST_F(Formation, ASpareThatVotesReturnsAfterALostDiskButNotAfterItWasDestroyed) {
  name_spares();
  hosts_[4].end();
  ASSERT_EQ(ensure(0).text, "");
  hosts_[2].end();
  run_seconds(15);
  wipe(3);
  run_seconds(15);
  ASSERT_TRUE(votes(3));
  ASSERT_TRUE(destroy({.peer = peer(3)}));
  run_seconds(15);
  EXPECT_EQ(status(3).role, "");
}

TEST_F(Formation, ReplacedFirstMembersFindTheirGroupAtTheSpares) {
  wanted_.founds_with_majority = true;
  name_spares();
  ASSERT_EQ(ensure(0).text, "");
  for (const std::size_t n : {0U, 1U}) {
    hosts_[n].end();
    run_seconds(15);
  }
  hosts_[2].end();
  for (const std::size_t n : {0U, 1U}) wipe(n);
  static_cast<void>(ensure(0));
  EXPECT_EQ(status(0).backend + status(1).backend, "");
}

TEST(NextStep, AGroupInUseIsRememberedAtANodeThatIsNoFirstMember) {
  net::PeerStatus spare{.peer = "s@s:1", .role = "leader", .term = {3}};
  spare.membership = raft::membership_of({{.id = {9}, .peer = spare.peer}});
  std::set<std::string> used_at;
  note_groups_in_use({.addresses = {"a:1"}}, {.at = {{"s:1", {spare}}}}, used_at);
  EXPECT_EQ(used_at, std::set<std::string>{"s:1"});
}

TEST(NextStep, AMemberThatKnowsOfAnElectionKeepsItsGroupAlthoughNoVoterHasData) {
  net::PeerStatus member{.group_id = {7}, .peer = "a@a:1", .self = {1}, .role = "incomplete"};
  member.membership = raft::membership_of({{{2}, "b@b:1"}, {{3}, "c@c:1"}});
  const DesiredGroup desired{.node = "a"};
  EXPECT_EQ(std::get<Wait>(next_step(desired, {.without = {"b@b:1", "c@c:1"}, .member = member})).what,
            Wait::For::leader);
  member.role = "learner";
  EXPECT_TRUE(std::holds_alternative<GiveWay>(next_step(desired, {.without = {"b@b:1", "c@c:1"}, .member = member})));
}

TEST_F(Formation, AnotherNodeDoesNotStartTheMemberOfASpare) {
  for (HostWorld& host : hosts_) {
    host.options.spares = {"n5@n4:1"};
    host.options.spare_after = Duration::seconds(4);
    host.restart();
  }
  ASSERT_EQ(ensure(0).text, "");
  hosts_[2].end();
  run_seconds(15);
  EXPECT_EQ(status(3).role, "");
}

TEST_F(Formation, AnOperatorIsToldThatASpareHasReplacedTheVoterFirst) {
  name_spares();
  ASSERT_EQ(ensure(0).text, "");
  hosts_[2].end();
  hosts_[0].world.pause(hosts_[4].id, Duration::seconds(8));
  const Result<> replaced = change({.voters = {peer(4)}, .gone = {peer(2)}});
  ASSERT_FALSE(replaced);
  EXPECT_EQ(replaced.error().code, Code::peers_changed) << replaced.error().text;
  run_seconds(5);
  EXPECT_EQ(status(0).membership.voters.size(), 3U);
}

TEST(Spares, ReplaceNobodyWhileTheMajorityIsInDoubt) {
  net::PeerStatus leader{.membership = raft::membership_of({{{1}, "a@a:1"}, {{2}, "b@b:1"}, {{3}, "c@c:1"}})};
  EXPECT_EQ(next_replacement(leader, {3}, {{3}}, {"b@b:1", "d@d:1"}).to_add, std::vector<std::string>{"d@d:1"});
  EXPECT_TRUE(next_replacement(leader, {3}, {{2}, {3}}, {"d@d:1"}).to_add.empty());
  leader.membership_index = {5};
  EXPECT_TRUE(next_replacement(leader, {3}, {{3}}, {"d@d:1"}).to_add.empty()) << "a change is not committed";
}

TEST(NextStep, AnEmptyNodeTakesOnlyAnIdThatItHasDrawn) {
  net::PeerStatus row{.group_id = {7}, .peer = "a@a:1", .self = {1}, .role = "follower", .term = {1}, .last = {2}};
  row.membership = raft::membership_of({{{1}, "a@a:1"}, {{2}, "b@b:1"}, {{3}, "c@c:1"}});
  row.version_newest = versions::v14;
  const auto step = [&row](raft::NodeId own) { return next_step({.node = "b"}, {.others = {row}, .own_id = own}); };
  EXPECT_EQ(std::get<Wait>(step({9})).what, Wait::For::leader) << "the others may have elected one";
  EXPECT_EQ(std::get<Join>(step({2})).start.self, raft::NodeId{2});

  row.role = "leader";
  const Replace replace = std::get<Replace>(step({9}));
  EXPECT_EQ(replace.change.lost, raft::NodeId{2});
  EXPECT_EQ(replace.change.wanted.promoting, std::vector{replace.id});
  EXPECT_NE(std::get<Replace>(step({11})).id, replace.id);
  row.version_newest = versions::v13;
  EXPECT_TRUE(has(std::get<Wait>(step({9})).advice, "replace"));
}

TEST(GroupIds, SelectEveryShard) {
  Random random(1);
  std::set<std::uint64_t> shards;
  for (int group = 0; group < 40; ++group) shards.insert(client::draw_group_id(random).value % 4);
  EXPECT_EQ(shards.size(), 4U);
}

}  // namespace
}  // namespace zraft::host::test
