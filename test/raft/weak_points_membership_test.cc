// SPDX-License-Identifier: Apache-2.0
//
// W-41 to W-45: membership bugs of the Erlang library of the same name, which must not occur here.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

// The member was partitioned, campaigned in vain, and was removed in the meantime. Its term is later than the leader's.
TEST(WeakPoint, W41_ARemovedMemberInALaterTermIsInformed) {
  for (const bool stands : {false, true}) {
    OneCore bench({.hard_state = {{9}, {}}});
    if (stands) bench.stand();
    bench.receive(2, 3, Removed{{5}});
    for (int i = 0; i < 10; ++i) bench.tick();
    EXPECT_TRUE(bench->is_removed());
    EXPECT_TRUE(bench.is_follower());
  }
  OneCore joined;
  joined.append(2, 9, at(1, 1), {membership_entry(9, 2, voters_up_to(3))});
  joined.receive(3, 3, Removed{{1}});
  for (int i = 0; i < 10; ++i) joined.tick();
  EXPECT_FALSE(joined->is_removed()) << "the message is older than its membership";
}

// It must not win the election that it has begun.
TEST(WeakPoint, W41_ALeavingCandidateThatIsInformedStopsItsCampaign) {
  Membership joint = voters_up_to(3);
  joint.voters = {{2}, {3}};
  joint.outgoing = {{1}, {2}, {3}};
  joint.leaving = {{1}};
  OneCore bench;
  bench.append(2, 2, at(1, 1), {membership_entry(2, 2, joint)});
  bench.pass(ms(300));
  bench.stand_for_votes();
  ASSERT_FALSE(bench.is_follower());
  bench.receive(2, 3, Removed{{3}});
  EXPECT_TRUE(bench->is_removed());
  EXPECT_TRUE(bench.is_follower());
}

// Without TLS, anyone can send this message. One such frame must not end a member of a group that works.
TEST(Pitfall, P18_AMemberThatStillHearsALeaderWasNotRemoved) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {});
  bench.receive(3, 2, Removed{{4}});
  for (int i = 0; i < 20; ++i) {
    bench.tick();
    bench.append(2, 2, at(1, 1), {});
    ASSERT_FALSE(bench->is_removed());
    ASSERT_TRUE(bench.is_follower());
  }
  for (int i = 0; i < 20; ++i) bench.tick();
  EXPECT_FALSE(bench->is_removed()) << "the leader has contradicted the message";
}

// In the Erlang library, a removed member never got the final membership, and campaigned for ever.
TEST(WeakPoint, W41_ARemovedFollowerIsInformedAndStops) {
  CoreCluster cluster(cluster_of(3));
  cluster.campaign({1});
  cluster.advance(ms(200));
  cluster.reconfigure({1}, voters_up_to(2));
  cluster.advance(ms(200));
  EXPECT_TRUE(cluster.core({3}).is_removed());
  cluster.forget_sent();
  cluster.advance(ms(5'000));
  EXPECT_EQ(cluster.sent("request_pre_vote") + cluster.sent("request_vote"), 0U);
  EXPECT_EQ(cluster.core({1}).term(), Term{2});
}

// The message about the removal may be lost. Then the member campaigns when its timer expires, and is told again.
TEST(WeakPoint, W41_ARemovedFollowerIsInformedAgainIfTheMessageIsLost) {
  CoreCluster cluster(cluster_of(3));
  cluster.campaign({1});
  cluster.advance(ms(200));
  cluster.add_rule({.kind = CoreCluster::Rule::Kind::drop, .message = "removed", .from = {}, .to = {3}, .by = {}});
  cluster.reconfigure({1}, voters_up_to(2));
  cluster.advance(ms(200));
  EXPECT_FALSE(cluster.core({3}).is_removed());
  cluster.advance(ms(5'000));
  EXPECT_TRUE(cluster.core({3}).is_removed());
}

TEST(WeakPoint, W42_ARemovedLeaderStepsDownAndTheOthersContinue) {
  CoreCluster cluster(cluster_of(3));
  cluster.campaign({1});
  cluster.advance(ms(200));
  cluster.reconfigure({1}, membership_of({{{2}, "n2@test:1"}, {{3}, "n3@test:1"}}));
  cluster.advance(ms(300));
  ASSERT_TRUE(cluster.leader());
  EXPECT_NE(cluster.leader(), NodeId{1});
  EXPECT_TRUE(cluster.core({1}).is_removed());
  cluster.propose(*cluster.leader(), {"a"});
  cluster.advance(ms(100));
  EXPECT_EQ(cluster.applied(*cluster.leader()).size(), 1U);
}

TEST(WeakPoint, W43_AnEmptyMembershipIsRefusedAndBlocksNothing) {
  OneCore bench;
  bench.lead();
  bench.receive(2, 2, Appended{{2}});
  bench.give(Reconfigure{{1}, {1}, Membership{}});
  EXPECT_EQ(bench.answered<Refused>().at(0).code, Code::bad_request);
  bench.give(Reconfigure{{2}, {1}, voters_up_to(2)});
  EXPECT_TRUE(bench->membership().is_joint());
}

// In the Erlang library, adding an empty or dead member to a group of one stopped all commits.
TEST(WeakPoint, W44_AddingADeadMemberToASingleOneDoesNotStopCommits) {
  OneCore bench({.membership = voters_up_to(1)});
  bench.tick();
  ASSERT_TRUE(bench->is_leader());
  Membership wanted = voters_up_to(2);
  wanted.voters = {{1}};
  wanted.promoting = {{2}};
  bench.give(Reconfigure{{1}, {1}, wanted});
  EXPECT_EQ(bench.answered<Completed>().size(), 1U);
  for (int i = 0; i < 20; ++i) bench.tick();
  bench.give(Propose{{2}, "a"});
  EXPECT_EQ(bench->commit(), bench->log().last().index);
  wanted.members.pop_back();
  wanted.promoting.clear();
  bench.give(Reconfigure{{3}, {3}, wanted});
  EXPECT_EQ(bench->membership(), with_removed(voters_up_to(1), {{2}}))
      << "a promotion that does not complete can be undone";
}

TEST(WeakPoint, W45_TheTermOfTheFirstEntryIsSaved) {
  OneCore bench;
  EXPECT_EQ(bench->log().last(), at(1, 1));
  EXPECT_EQ(bench->term(), Term{1});
  bench.receive(2, 1, RequestVote{at(0, 5)});
  EXPECT_FALSE(bench.sent_to<Vote>(2)->granted);
}

}  // namespace
}  // namespace zraft::raft
