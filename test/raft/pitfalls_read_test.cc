// SPDX-License-Identifier: Apache-2.0
//
// Pitfalls P36 to P43: bugs of real systems with reads. The answer to a read is the index that must be applied first.
// It is sent after a heartbeat round that began after the read arrived.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

TEST(Pitfall, P36_AReadWaitsForTheFirstCommitOfTheTerm) {
  OneCore bench({.log = {1, 1, 1}, .hard_state = {{1}, {}}});
  bench.lead();
  bench.give(ReadBarrier{{1}});
  bench.receive(2, 2, HeartbeatReply{{0}});
  bench.receive(2, 2, HeartbeatReply{{1}});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  bench.receive(2, 2, Appended{{4}});
  const auto heartbeat = bench.sent_to<Heartbeat>(2);
  ASSERT_TRUE(heartbeat);
  bench.receive(2, 2, HeartbeatReply{heartbeat->round});
  const auto ready = bench.answered<ReadReady>();
  ASSERT_EQ(ready.size(), 1U);
  EXPECT_EQ(ready[0].index, Index{4});
}

TEST(Pitfall, P37_EveryBatchOfReadsHasItsOwnRound) {
  OneCore bench = leading();
  bench.give(ReadBarrier{{1}});
  const Round first = bench.sent_to<Heartbeat>(2)->round;
  bench.give(ReadBarrier{{1}});
  const Round second = bench.sent_to<Heartbeat>(2)->round;
  EXPECT_LT(first, second);
  bench.receive(2, 2, HeartbeatReply{first});
  EXPECT_EQ(bench.answered<ReadReady>().size(), 1U);
  bench.receive(3, 2, HeartbeatReply{first});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  bench.receive(3, 2, HeartbeatReply{second});
  EXPECT_EQ(bench.answered<ReadReady>().size(), 1U);
}

TEST(Pitfall, P37_ARoundOfAnEarlierTermConfirmsNothing) {
  OneCore bench = leading();
  bench.give(ReadBarrier{{1}});
  const Round old = bench.sent_to<Heartbeat>(2)->round;
  bench.receive(2, 3, StaleTerm{});
  bench.lead();
  ASSERT_EQ(bench->term(), Term{4});
  bench.receive(2, 4, Appended{bench->log().last().index});
  bench.give(ReadBarrier{{2}});
  ASSERT_EQ(bench.sent_to<Heartbeat>(2)->round, old);
  bench.receive(2, 2, HeartbeatReply{old});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
}

TEST(Pitfall, P38_AnAnswerToAnEarlierMessageDoesNotConfirmARead) {
  OneCore bench = leading();
  bench.tick();
  const Round before = bench.sent_to<Heartbeat>(2)->round;
  bench.give(ReadBarrier{{1}});
  bench.receive(2, 2, HeartbeatReply{before});
  bench.receive(2, 2, Appended{{2}});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  bench.receive(2, 2, HeartbeatReply{next(before)});
  EXPECT_EQ(bench.answered<ReadReady>().size(), 1U);
}

TEST(Pitfall, P38_ARoundThatHasNotBegunIsNotConfirmed) {
  OneCore bench = leading();
  bench.receive(2, 2, HeartbeatReply{{1}});
  bench.give(ReadBarrier{{1}});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
}

TEST(Pitfall, P38_TheReadIndexIsTheCommitIndexAtTheStartOfTheRound) {
  OneCore bench = leading();
  bench.give(Propose{{1}, "a"});
  bench.give(ReadBarrier{{2}});
  bench.receive(2, 2, Appended{{3}});
  bench.receive(2, 2, HeartbeatReply{{1}});
  // The commit index at that time is the minimum. A higher index is correct as well.
  const auto ready = bench.answered<ReadReady>();
  ASSERT_EQ(ready.size(), 1U);
  EXPECT_GE(ready[0].index, Index{2});
}

// Leases are disabled by default. A leader sends a heartbeat round for each read, even if it has just heard from all
// members.
TEST(Pitfall, P39_WithoutLeasesNoReadDependsOnTheClock) {
  OneCore bench = leading();
  for (const std::uint64_t id : {2, 3}) bench.receive(id, 2, promising(bench.now()));
  bench.give(ReadBarrier{{1}, ReadFrom::lease});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  EXPECT_FALSE(bench->has_lease(bench.now()));
  bench.pass(Duration::seconds(100));
  bench.give(Tick{});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  EXPECT_EQ(bench.answered<Refused>().size(), 1U);
}

TEST(Pitfall, P39_ALeaseIsShorterThanAnElectionTimeoutByTheSafetyMargin) {
  OneCore bench = leading({.config = {.lease_reads = true, .lease_margin_percent = 40}});
  const Instant sent = bench.now();
  bench.receive(2, 2, promising(sent));
  EXPECT_TRUE(bench->has_lease(sent + Duration::milliseconds(179)));
  EXPECT_FALSE(bench->has_lease(sent + Duration::milliseconds(180)));
}

// The election timeout is being changed, one host at a time.
TEST(Pitfall, P39_ALeaseLastsOnlyAsLongAsTheFollowersHavePromised) {
  OneCore bench = leading({.config = {.election_timeout = ms(1000), .lease_reads = true}});
  bench.receive(2, 2, HeartbeatReply{{0}, bench.now()});
  EXPECT_FALSE(bench->has_lease(bench.now())) << "a member of an earlier version promises nothing";
  bench.receive(2, 2, promising(bench.now(), ms(300)));
  EXPECT_TRUE(bench->has_lease(bench.now() + ms(269)));
  EXPECT_FALSE(bench->has_lease(bench.now() + ms(270)));
}

TEST(Pitfall, P39_AMemberKeepsThePromiseOfARunWithALongerTimeout) {
  const Instant until = OneCore().now() + ms(1000);
  OneCore bench({.config = {.promised_until = until}, .is_restarted = true});
  bench.tick();
  EXPECT_TRUE(bench.is_follower());
  bench.pass(until - bench.now() - ms(1));
  bench.receive(2, 5, RequestVote{at(4, 9)});
  EXPECT_EQ(bench->term(), Term{1});
  bench.pass(ms(1));
  bench.receive(2, 5, RequestVote{at(4, 9)});
  EXPECT_EQ(bench->hard_state(), (HardState{{5}, NodeId{2}}));
}

// An answer with a timestamp in the future does not extend the lease.
TEST(Pitfall, P39_AnAnswerWithAFutureTimeDoesNotExtendTheLease) {
  OneCore bench = leading({.config = {.lease_reads = true}});
  bench.receive(2, 2, promising(bench.now() + Duration::seconds(9)));
  EXPECT_FALSE(bench->has_lease(bench.now() + Duration::milliseconds(270)));
}

TEST(Pitfall, P36_ALeaseAllowsNoReadBeforeTheFirstCommitOfTheTerm) {
  OneCore bench({.log = {1, 1, 1}, .hard_state = {{1}, {}}, .config = {.lease_reads = true}});
  bench.lead();
  ASSERT_TRUE(bench->is_leader());
  bench.receive(2, 2, promising(bench.now()));
  bench.give(ReadBarrier{{1}, ReadFrom::lease});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  bench.receive(2, 2, Appended{{4}});
  bench.give(ReadBarrier{{2}, ReadFrom::lease});
  EXPECT_EQ(bench.answered<ReadReady>().at(0).index, Index{4});
}

// The target of a transfer may win an election during the lease. So the lease ends for good, even if the transfer is
// given up, because the TimeoutNow message may still be in flight.
TEST(Pitfall, P40_ATransferEndsTheLease) {
  OneCore bench = leading({.config = {.lease_reads = true}});
  const auto hear = [&bench] {
    for (const std::uint64_t id : {2, 3}) bench.receive(id, 2, promising(bench.now()));
  };
  hear();
  ASSERT_TRUE(bench->has_lease(bench.now()));
  bench.give(Transfer{{1}, NodeId{2}});
  EXPECT_FALSE(bench->has_lease(bench.now()));
  for (int i = 0; i < 10; ++i) {
    bench.tick();
    hear();
  }
  ASSERT_EQ(bench.answered<Refused>().at(0).code, Code::timeout);
  ASSERT_TRUE(bench->is_leader());
  EXPECT_FALSE(bench->has_lease(bench.now()));
}

// A leader in a joint membership: a change of the voters from 1 2 3 to 1 4 5 is in the log, but not committed.
OneCore leading_while_joint(Config config = {}) {
  Membership before = voters_up_to(5);
  before.voters = {{1}, {2}, {3}};
  Membership wanted = voters_up_to(5);
  wanted.voters = {{1}, {4}, {5}};
  OneCore bench({.membership = before, .config = config});
  bench.lead();
  for (const std::uint64_t id : {2, 4, 5}) bench.receive(id, 2, Appended{{2}});
  bench.give(Reconfigure{{1}, {1}, wanted});
  EXPECT_TRUE(bench->membership().is_joint());
  bench.forget();
  return bench;
}

// A lease needs the old majority and the new one.
TEST(Pitfall, P41_InAJointMembershipALeaseNeedsBothMajorities) {
  for (const std::vector<std::uint64_t>& majority : {std::vector<std::uint64_t>{2, 3}, {4, 5}}) {
    OneCore bench = leading_while_joint({.lease_reads = true});
    for (const std::uint64_t id : majority) bench.receive(id, 2, promising(bench.now()));
    EXPECT_FALSE(bench->has_lease(bench.now())) << "of " << majority[0] << " and " << majority[1] << " alone";
    for (const std::uint64_t id : {2, 4}) bench.receive(id, 2, promising(bench.now()));
    EXPECT_TRUE(bench->has_lease(bench.now()));
  }
}

// --- followers that request a read index from the leader ---

OneCore following() {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {entry(2, 2)}, 2);
  bench.forget();
  return bench;
}

// 1. The answer to the first request is slow, so the follower repeats the request.
// 2. The first answer counts. Otherwise no read would end on a long link.
// 3. The second answer is too old for a read that came after the first request.
TEST(Pitfall, P37_AnAnswerToAnEarlierAttemptIsIgnored) {
  OneCore bench = following();
  bench.give(ReadBarrier{{1}, ReadFrom::anywhere});
  const auto first = bench.sent_to<RequestReadIndex>(2);
  ASSERT_TRUE(first);
  bench.give(ReadBarrier{{2}, ReadFrom::anywhere});
  bench.pass(Duration::milliseconds(149));
  bench.receive(2, 2, Heartbeat{{2}, {}});
  EXPECT_FALSE(bench.sent_to<RequestReadIndex>(2)) << "one attempt at a time";
  bench.pass(Duration::milliseconds(1));
  for (int count = 0; count < 2; ++count) bench.receive(2, 2, Heartbeat{{2}, {}});
  const auto repeated = bench.sent<RequestReadIndex>();
  ASSERT_EQ(repeated.size(), 1U);
  EXPECT_EQ(repeated[0].second.attempt, first->attempt);
  for (int count = 0; count < 2; ++count) bench.receive(2, 2, ReadIndex{first->attempt, {2}});
  const auto ready = bench.answered<ReadReady>();
  ASSERT_EQ(ready.size(), 1U);
  EXPECT_EQ(ready[0].id, RequestId{1});
  bench.receive(2, 2, ReadIndex{bench.sent_to<RequestReadIndex>(2).value().attempt, {2}});
  EXPECT_EQ(bench.answered<ReadReady>().size(), 1U);
}

TEST(Pitfall, P35_TheWaitingReadsOfFollowersAreLimited) {
  OneCore bench = leading({.config = {.reads_max = 1}});
  bench.give(ReadBarrier{{1}});
  bench.receive(3, 2, RequestReadIndex{77});
  const Round round = bench.sent_to<Heartbeat>(2)->round;
  bench.receive(2, 2, HeartbeatReply{round});
  EXPECT_EQ(bench.answered<ReadReady>().size(), 1U);
  EXPECT_TRUE(bench.sent<ReadIndex>().empty()) << "it will ask again";
  OneCore follower({.config = {.reads_max = 1}});
  follower.append(2, 2, at(1, 1), {});
  follower.give(ReadBarrier{{1}, ReadFrom::anywhere});
  follower.give(ReadBarrier{{2}, ReadFrom::anywhere});
  EXPECT_EQ(follower.answered<Refused>().at(0).code, Code::busy);
}

TEST(Pitfall, P39_ALeaseBeginsWhenTheHeartbeatWasSent) {
  OneCore bench = leading({.config = {.lease_reads = true}});
  const Instant sent = bench.now();
  bench.pass(Duration::milliseconds(100));
  bench.receive(2, 2, promising(sent));
  EXPECT_FALSE(bench->has_lease(sent + Duration::milliseconds(270)));
}

TEST(Reads, AFollowerCommitsTheReadIndexIfItHasThatEntryOfTheLeader) {
  OneCore bench({.log = {1, 1, 1}, .hard_state = {{1}, {}}});
  bench.append(2, 2, at(1, 1), {});
  const auto read_at = [&bench](std::uint64_t index) {
    bench.give(ReadBarrier{{index}, ReadFrom::anywhere});
    bench.receive(2, 2, ReadIndex{bench.sent_to<RequestReadIndex>(2)->attempt, {index}});
    return bench->commit();
  };
  EXPECT_LT(read_at(2), Index{2}) << "its entry 2 is of another leader";
  bench.append(2, 2, at(1, 1), {entry(2, 2), entry(2, 3)});
  EXPECT_EQ(read_at(3), Index{3});
  EXPECT_EQ(read_at(4), Index{3});
}

TEST(Pitfall, P38_ALaterReadAtAFollowerWaitsForTheNextAnswer) {
  OneCore bench = following();
  bench.give(ReadBarrier{{1}, ReadFrom::anywhere});
  const auto first = bench.sent_to<RequestReadIndex>(2);
  bench.give(ReadBarrier{{2}, ReadFrom::anywhere});
  bench.receive(2, 2, ReadIndex{first->attempt, {2}});
  const auto ready = bench.answered<ReadReady>();
  ASSERT_EQ(ready.size(), 1U);
  EXPECT_EQ(ready[0].id, RequestId{1});
  EXPECT_TRUE(bench.sent_to<RequestReadIndex>(2));
}

TEST(Pitfall, P43_ReadsAtAFollowerAreRefusedIfItsLeaderIsLost) {
  OneCore bench = following();
  bench.give(ReadBarrier{{1}, ReadFrom::anywhere});
  const auto asked = bench.sent_to<RequestReadIndex>(2);
  bench.give(ReadBarrier{{2}, ReadFrom::anywhere});
  bench.receive(3, 3, Heartbeat{{2}, {}});
  EXPECT_EQ(bench.answered<Refused>().size(), 2U);
  bench.receive(2, 2, ReadIndex{asked->attempt, {2}});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
}

TEST(Pitfall, P41_InAJointMembershipAReadNeedsBothMajorities) {
  for (const std::vector<std::uint64_t>& majority : {std::vector<std::uint64_t>{2, 3}, {4, 5}}) {
    OneCore bench = leading_while_joint();
    bench.give(ReadBarrier{{2}});
    for (const std::uint64_t id : majority) bench.receive(id, 2, HeartbeatReply{{1}});
    EXPECT_TRUE(bench.answered<ReadReady>().empty()) << "by " << majority[0] << " and " << majority[1] << " alone";
    for (const std::uint64_t id : {2, 4}) bench.receive(id, 2, HeartbeatReply{{1}});
    EXPECT_EQ(bench.answered<ReadReady>().size(), 1U);
  }
}

TEST(Pitfall, P41_InAJointMembershipACommitNeedsBothMajorities) {
  for (const std::vector<std::uint64_t>& majority : {std::vector<std::uint64_t>{2, 3}, {4, 5}}) {
    OneCore bench = leading_while_joint();
    for (const std::uint64_t id : majority) bench.receive(id, 2, Appended{{3}});
    EXPECT_EQ(bench->commit(), Index{2}) << "by " << majority[0] << " and " << majority[1] << " alone";
    for (const std::uint64_t id : {2, 4}) bench.receive(id, 2, Appended{{3}});
    EXPECT_EQ(bench->commit(), Index{3});
  }
}

TEST(Pitfall, P41_LearnersDoNotConfirmAnything) {
  Membership membership = voters_up_to(4);
  membership.voters = {{1}, {2}, {3}};
  OneCore bench({.membership = membership});
  bench.lead();
  bench.receive(4, 2, Appended{{2}});
  EXPECT_EQ(bench->commit(), Index{});
  bench.receive(2, 2, Appended{{2}});
  bench.give(ReadBarrier{{1}});
  bench.receive(4, 2, HeartbeatReply{{1}});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
}

TEST(Pitfall, P42_AfterARestartReadsWaitForEarlierCommittedEntries) {
  CoreCluster cluster({.membership = voters_up_to(1), .config = {.group = {77}}});
  cluster.advance(Duration::seconds(1));
  cluster.propose({1}, {"a", "b", "c"});
  cluster.advance(Duration::milliseconds(100));
  cluster.restart({1});
  cluster.read({1});
  EXPECT_TRUE(std::holds_alternative<Refused>(cluster.answers().back().second));
  cluster.run_timers({1}, true);
  cluster.hold_writes({1});
  cluster.advance(Duration::milliseconds(700));
  cluster.release_writes({1});
  while (!cluster.core({1}).is_leader()) cluster.advance(Duration::milliseconds(1));
  cluster.read({1});
  EXPECT_TRUE(std::holds_alternative<Refused>(cluster.answers().back().second)) << "answered before its no-op";
  cluster.advance(Duration::milliseconds(100));
  const auto* ready = std::get_if<ReadReady>(&cluster.answers().back().second);
  ASSERT_NE(ready, nullptr);
  EXPECT_GE(ready->index, Index{5});
}

TEST(Pitfall, P43_AFollowerRefusesProposalsAndNamesTheLeader) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {});
  bench.give(Propose{{1}, "a"});
  bench.give(ReadBarrier{{2}});
  const auto refused = bench.answered<Refused>();
  ASSERT_EQ(refused.size(), 2U);
  for (const Refused& one : refused) {
    EXPECT_EQ(one.code, Code::not_leader);
    EXPECT_EQ(one.leader, NodeId{2});
  }
  EXPECT_EQ(bench->log().last(), at(1, 1));
}

// A later leader may still commit an accepted command. So it must never be reported as refused.
TEST(Pitfall, P43_AnAcceptedCommandIsNeverRefusedAfterwards) {
  OneCore bench = leading();
  bench.give(Propose{{1}, "a"});
  ASSERT_EQ(bench.answered<Accepted>().size(), 1U);
  bench.receive(2, 3, StaleTerm{});
  ASSERT_FALSE(bench->is_leader());
  EXPECT_TRUE(bench.answered<Refused>().empty());
  bench.append(2, 3, at(2, 3), {entry(3, 4)}, 4);
  EXPECT_EQ(bench.applied()[2].payload(), "a");
}

TEST(Pitfall, P43_WaitingReadsAreRefusedWhenTheLeaderStepsDown) {
  OneCore bench = leading();
  bench.give(ReadBarrier{{1}});
  bench.receive(2, 3, Heartbeat{{2}, {}});
  const auto refused = bench.answered<Refused>();
  ASSERT_EQ(refused.size(), 1U);
  EXPECT_EQ(refused[0].leader, NodeId{2});
}

// No other member can hold a lease that rests on its promise.
TEST(Pitfall, P39_TheOnlyVoterLeadsAtOnceDespiteAnEarlierPromise) {
  OneCore bench({.membership = voters_up_to(1), .config = {.promised_until = Instant{} + ms(60'000)}});
  bench.give(Tick{});
  EXPECT_TRUE(bench->is_leader());
}

TEST(WaitingReads, OfAFollowerAreRefusedWhenItsTimerExpires) {
  for (const std::uint32_t priority : {0U, 1U}) {
    Membership membership = voters_up_to(3);
    membership.members[0].priority = priority;
    OneCore bench({.membership = membership});
    bench.receive(2, 1, Heartbeat{});
    bench.give(ReadBarrier{{1}, ReadFrom::anywhere});
    bench.tick();
    EXPECT_EQ(bench.is_pre_candidate(), priority == 1);
    EXPECT_EQ(bench.answered<Refused>().size(), 1U);
    bench.give(ReadBarrier{{2}, ReadFrom::anywhere});
    EXPECT_EQ(bench.answered<Refused>().size(), 1U);
  }
}

// The number of a follower's attempt may be the id of a request here.
TEST(WaitingReads, OfAFollowerAreNotAnsweredToTheCallerOfALeaderThatStepsDown) {
  OneCore bench = leading();
  bench.receive(2, 2, RequestReadIndex{.attempt = 7});
  bench.receive(3, 3, StaleTerm{});
  ASSERT_FALSE(bench->is_leader());
  EXPECT_TRUE(bench.answered<Refused>().empty());
}

}  // namespace
}  // namespace zraft::raft
