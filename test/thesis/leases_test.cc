// SPDX-License-Identifier: Apache-2.0
//
// Tests of the rules in Ongaro, "Consensus: Bridging Theory and Practice", section 6.4.1 (leases), and of the rules in
// 6.4 about reads at followers.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

OneCore::Setup with_leases() { return {.config = {.lease_reads = true}}; }

// --- 6.4: reads at followers ---

OneCore following() {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 1);
  bench.forget();
  return bench;
}

TEST(Thesis_6_4, AFollowerGetsTheReadIndexFromTheLeaderAndReadsItsOwnStateMachine) {
  OneCore bench = following();
  bench.give(ReadBarrier{{1}, ReadFrom::anywhere});
  EXPECT_TRUE(bench.answered<Refused>().empty());
  const auto asked = bench.sent_to<RequestReadIndex>(2);
  ASSERT_TRUE(asked);
  bench.receive(2, 2, ReadIndex{asked->attempt, {2}});
  const auto ready = bench.answered<ReadReady>();
  ASSERT_EQ(ready.size(), 1U);
  EXPECT_EQ(ready[0].index, Index{2}) << "the index from the leader, not its own commit index";
}

TEST(Thesis_6_4, TheLeaderConfirmsItsLeadershipBeforeItSendsTheReadIndex) {
  OneCore bench = leading(with_leases());
  bench.receive(3, 2, RequestReadIndex{77});
  EXPECT_TRUE(bench.sent<ReadIndex>().empty());
  const auto heartbeat = bench.sent_to<Heartbeat>(2);
  ASSERT_TRUE(heartbeat) << "a round of heartbeats for the read";
  bench.receive(2, 2, HeartbeatReply{heartbeat->round, {}});
  const auto told = bench.sent<ReadIndex>();
  ASSERT_EQ(told.size(), 1U);
  EXPECT_EQ(told[0].first, NodeId{3});
  EXPECT_EQ(told[0].second.attempt, 77U);
  EXPECT_EQ(told[0].second.index, Index{2});
}

TEST(Thesis_6_4, AFollowerThatKnowsNoLeaderDoesNotAnswer) {
  OneCore bench;
  bench.give(ReadBarrier{{1}, ReadFrom::anywhere});
  EXPECT_EQ(bench.answered<Refused>().size(), 1U);
}

// --- 6.4.1: a clock instead of messages ---

TEST(Thesis_6_4_1, OnceAMajorityHasAcknowledgedHeartbeatsNoMessagesAreNeededForAnElectionTimeout) {
  OneCore bench = leading(with_leases());
  bench.tick();
  const Instant sent = bench.now();
  bench.forget();
  bench.pass(ms(5));
  bench.receive(2, 2, promising(sent));
  bench.give(ReadBarrier{{1}, ReadFrom::lease});
  const auto ready = bench.answered<ReadReady>();
  ASSERT_EQ(ready.size(), 1U);
  EXPECT_TRUE(ready[0].by_lease);
  EXPECT_EQ(ready[0].index, Index{2});
  EXPECT_TRUE(bench.everything_sent().empty());
}

// The lease starts when the heartbeats are sent, not when they are answered. It is shorter than an election timeout, to
// allow for clock drift.
TEST(Thesis_6_4_1, ALeaseEndsBeforeAnotherLeaderCanBeElectedDespiteClockDrift) {
  OneCore bench = leading(with_leases());
  bench.tick();
  const Instant sent = bench.now();
  bench.pass(ms(50));
  bench.receive(2, 2, promising(sent));
  EXPECT_TRUE(bench->has_lease(sent + ms(269)));
  EXPECT_FALSE(bench->has_lease(sent + ms(270))) << "300 ms minus ten percent";
}

TEST(Thesis_6_4_1, WithoutALeaseAReadNeedsARound) {
  OneCore bench = leading(with_leases());
  bench.give(ReadBarrier{{1}, ReadFrom::lease});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  const auto heartbeat = bench.sent_to<Heartbeat>(2);
  ASSERT_TRUE(heartbeat);
  bench.receive(2, 2, HeartbeatReply{heartbeat->round, heartbeat->sent});
  const auto ready = bench.answered<ReadReady>();
  ASSERT_EQ(ready.size(), 1U);
  EXPECT_FALSE(ready[0].by_lease);
}

TEST(Thesis_6_4_1, AServerDoesNotVoteForAnElectionTimeoutAfterItsStartBecauseItMayHavePromised) {
  OneCore bench({.is_restarted = true});  // its own leases are disabled, but the leader's may be enabled
  bench.pass(ms(299));
  bench.receive(2, 5, RequestVote{at(4, 9)});
  EXPECT_EQ(bench->term(), Term{1});
  bench.pass(ms(1));
  bench.receive(2, 5, RequestVote{at(4, 9)});
  EXPECT_EQ(bench->hard_state(), (HardState{{5}, NodeId{2}}));
}

// Member 2 will be the only voter. If it restarts, it waits for nobody's vote, and so keeps no promise.
TEST(Thesis_6_4_1, ALeaderThatIsLeavingTheVotersHasNoLease) {
  OneCore bench = leading(with_leases());
  Membership alone = voters_up_to(3);
  alone.voters = {NodeId{2}};
  bench.give(Reconfigure{{1}, {1}, alone});
  bench.receive(2, 2, Appended{bench->log().last().index});
  ASSERT_TRUE(bench->is_leader() && !bench->membership().is_voter({1}));
  bench.tick();
  bench.receive(2, 2, promising(bench.now()));
  EXPECT_FALSE(bench->has_lease(bench.now()));
}

TEST(Thesis_6_4_1, LeadershipTransferEndsTheLease) {
  OneCore bench = leading(with_leases());
  bench.tick();
  bench.receive(2, 2, promising(bench.now()));
  ASSERT_TRUE(bench->has_lease(bench.now()));
  bench.give(Transfer{{1}, NodeId{2}});
  EXPECT_FALSE(bench->has_lease(bench.now()));
}

}  // namespace
}  // namespace zraft::raft
