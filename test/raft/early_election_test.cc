// SPDX-License-Identifier: Apache-2.0
//
// Elections that do not wait for the timers: after the hint that the leader is gone, and after a start of all voters.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

// The time for pre-votes, votes, and the new leader's first message, if each message takes 10 ms.
constexpr Duration early_election_time = ms(60);

CoreCluster::Options slow_timers(std::uint64_t voters, std::uint64_t group = 77) {
  CoreCluster::Options options = cluster_of(voters);
  options.config.group = {group};
  options.config.election_timeout = ms(2'000);
  return options;
}

void elect_first(CoreCluster& cluster) {
  cluster.campaign({1});
  cluster.advance(ms(200));
  ASSERT_EQ(cluster.leader(), NodeId{1});
  cluster.forget_sent();
}

void crash_first(CoreCluster& cluster) {
  cluster.crash({1});
  cluster.advance(ms(11));  // the crashed leader's last messages arrive
}

void hint(CoreCluster& cluster, const std::vector<std::uint64_t>& members) {
  for (const std::uint64_t id : members) cluster.step({id}, {Gone{{1}}});
}

void restart_and_look(CoreCluster& cluster, std::uint64_t id) {
  cluster.restart({id});
  cluster.step({id}, {LookForLeader{}});
}

// Each survivor gets the hint at a different time, and some survivors miss the last entries.
TEST(EarlyElection, EndsSoonInAnyOrderOfHintsAndLogs) {
  for (std::uint64_t seed = 1; seed <= 600; ++seed) {
    Random random(seed);
    const std::uint64_t voters = 3 + (2 * random.below(3));
    CoreCluster cluster(slow_timers(voters, seed));
    elect_first(cluster);
    std::vector<std::uint64_t> survivors;
    for (std::uint64_t id = 2; id <= voters; ++id) {
      survivors.insert(survivors.begin() + static_cast<std::ptrdiff_t>(random.below(survivors.size() + 1)), id);
      if (random.below(3) == 0) cluster.cut({1}, {id});
      cluster.propose({1}, {"a"});
      cluster.advance(ms(15));
    }
    crash_first(cluster);
    for (const std::uint64_t id : survivors) {
      hint(cluster, {id});
      cluster.advance(ms(random.between(0, 25)));
    }
    cluster.advance(early_election_time * 2);
    ASSERT_TRUE(cluster.leader()) << "seed " << seed;
    if (voters == 3) {
      EXPECT_EQ(cluster.core(*cluster.leader()).term(), Term{3}) << "seed " << seed;
    }
  }
}

TEST(EarlyElection, OnlyOneSurvivorAsksForVotesAndGroupsPreferDifferentOnes) {
  std::set<NodeId> leaders;
  for (std::uint64_t group = 1; group <= 40; ++group) {
    CoreCluster cluster(slow_timers(5, group));
    elect_first(cluster);
    crash_first(cluster);
    hint(cluster, {2, 3, 4, 5});
    cluster.advance(early_election_time);
    ASSERT_TRUE(cluster.leader());
    leaders.insert(*cluster.leader());
    EXPECT_EQ(cluster.sent(kind_of({.body = RequestVote{}})), 4U);
  }
  EXPECT_EQ(leaders.size(), 4U);
}

TEST(EarlyElection, PrefersTheHigherPriority) {
  for (const std::uint64_t preferred : {2, 3}) {
    CoreCluster::Options options = slow_timers(3);
    options.membership.members[0].priority = 3;
    options.membership.members[preferred - 1].priority = 2;
    CoreCluster cluster(options);
    elect_first(cluster);
    crash_first(cluster);
    hint(cluster, {2, 3});
    cluster.advance(early_election_time);
    EXPECT_EQ(cluster.leader(), NodeId{preferred});
  }
}

TEST(EarlyElection, AVoterThatCannotCampaignMakesTheOtherOneAskAgain) {
  CoreCluster::Options options = slow_timers(3);
  options.membership.members[2].priority = 0;
  CoreCluster cluster(options);
  elect_first(cluster);
  crash_first(cluster);
  hint(cluster, {2});
  cluster.advance(ms(100));
  EXPECT_FALSE(cluster.leader());
  hint(cluster, {3});
  cluster.advance(early_election_time);
  EXPECT_EQ(cluster.leader(), NodeId{2});
}

TEST(EarlyElection, FalseHintsAtAMinorityDeposeNoLeader) {
  CoreCluster cluster(slow_timers(5));
  elect_first(cluster);
  for (int round = 0; round < 50; ++round) {
    hint(cluster, {2, 3});
    cluster.advance(ms(35));
  }
  cluster.advance(ms(100));
  for (const NodeId id : cluster.ids()) {
    EXPECT_EQ(cluster.core(id).term(), Term{2});
    EXPECT_EQ(cluster.core(id).leader(), NodeId{1});
  }
}

TEST(EarlyElection, EndsWhenTheLeaderIsHeardAgain) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.give(Gone{{2}});
  bench.receive(2, 2, Heartbeat{});
  bench.receive(3, 2, RequestPreVote{{3}, at(2, 3), {1}});
  EXPECT_FALSE(bench.sent_to<PreVote>(3).value().granted);
}

// Member 2 gets a pre-vote from member 3, which then hears the leader again and ignores the request for its vote.
TEST(EarlyElection, EndsSoonIfFalseHintsAtAMajorityDeposeTheLeaderAfterAll) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    Random random(seed);
    CoreCluster cluster(slow_timers(3, seed));
    elect_first(cluster);
    cluster.partition({{1}, {2, 3}});
    cluster.advance(ms(11));
    hint(cluster, {2, 3});
    cluster.advance(ms(random.between(0, 30)));
    cluster.heal();
    cluster.propose({1}, {"a"});
    cluster.advance(cluster.core({1}).config().heartbeat_interval + (early_election_time * 3));
    ASSERT_TRUE(cluster.leader()) << "seed " << seed;
    for (std::uint64_t id = 1; id <= 3; ++id) EXPECT_EQ(cluster.core({id}).leader(), cluster.leader()) << seed;
  }
}

TEST(EarlyElection, NeedsAHintAboutTheLeader) {
  OneCore bench;
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.forget();
  bench.give(Gone{{3}});
  EXPECT_TRUE(bench.sent<RequestPreVote>().empty());
  EXPECT_EQ(bench->leader(), NodeId{2});
}

TEST(EarlyElection, KeepsThePromiseOfALease) {
  for (const Config& config : {Config{.lease_reads = true}, Config{.promised_until = Instant::never()}}) {
    OneCore bench({.config = config});
    bench.append(2, 2, at(1, 1), {entry(2, 2)});
    bench.forget();
    bench.give(Gone{{2}});
    EXPECT_TRUE(bench.sent<RequestPreVote>().empty());
    bench.receive(3, 3, RequestVote{at(2, 2)});
    EXPECT_EQ(bench->term(), Term{2});
  }
}

// The hint may be false: the other voter may only be cut off, and would then continue alone too.
TEST(EarlyElection, DoesNotLetOneOfTwoVotersGoOnAloneSooner) {
  OneCore bench({.membership = voters_up_to(2)});
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  bench.give(Gone{{2}});
  bench.give(Reconfigure{.id = {1}, .expected = {1}, .wanted = voters_up_to(1), .lost = {2}});
  EXPECT_FALSE(bench->is_leader());
}

TEST(EarlyElection, BeginsWhenTheLastVoterHasStarted) {
  for (const std::int64_t pause : {0, 7, 300, 1'500}) {
    CoreCluster cluster(slow_timers(3));
    elect_first(cluster);
    for (const NodeId id : cluster.ids()) cluster.crash(id);
    cluster.advance(ms(100));
    restart_and_look(cluster, 3);
    restart_and_look(cluster, 1);
    cluster.advance(ms(pause));
    EXPECT_FALSE(cluster.leader()) << "member 2 may still lead";
    restart_and_look(cluster, 2);
    cluster.advance(ms(20) + early_election_time);
    ASSERT_TRUE(cluster.leader()) << pause;
    EXPECT_EQ(cluster.core(*cluster.leader()).term(), Term{3});
  }
}

// Requests cross, so two members may ask for votes. The loser asks for pre-votes again before it hears the winner.
TEST(EarlyElection, ItsWinnerStaysWhateverTheDelays) {
  for (std::uint64_t seed = 1; seed <= 1'000; ++seed) {
    Random random(seed);
    const bool is_start = seed % 2 == 0;
    const std::uint64_t voters = is_start ? 3 : 5;
    CoreCluster::Options options = slow_timers(voters, seed);
    options.network = ms(1);
    options.disk = ms(random.between(1, 20));
    CoreCluster cluster(options);
    if (!is_start) {
      elect_first(cluster);
      crash_first(cluster);
    }
    for (int count = 0; count < 3; ++count) {
      cluster.add_rule({.kind = CoreCluster::Rule::Kind::delay,
                        .message = {},
                        .from = {1 + random.below(voters)},
                        .to = {1 + random.below(voters)},
                        .by = ms(random.between(1, 15)),
                        .times = 1'000});
    }
    for (std::uint64_t id = is_start ? 1 : 2; id <= voters; ++id) {
      cluster.step({id}, {is_start ? Input(LookForLeader{}) : Input(Gone{{1}})});
      cluster.advance(ms(random.between(0, 3)));
    }
    for (int waited = 0; !cluster.leader() && waited < 300; ++waited) cluster.advance(ms(1));
    const std::optional<NodeId> winner = cluster.leader();
    EXPECT_TRUE(winner) << "seed " << seed;
    if (!winner) continue;
    const Term term = cluster.core(*winner).term();
    cluster.advance(ms(300));
    EXPECT_EQ(cluster.core(*winner).term(), term) << "seed " << seed;
  }
}

TEST(EarlyElection, IsWonByTheLongestLogAlthoughItsTermIsOld) {
  CoreCluster cluster(slow_timers(3));
  cluster.set_log({1}, {1, 2, 2}, {.term = {2}});
  cluster.set_log({2}, {1, 2}, {.term = {5}});
  cluster.set_log({3}, {1, 2}, {.term = {5}});
  for (const NodeId id : cluster.ids()) cluster.step(id, {LookForLeader{}});
  cluster.advance(early_election_time * 2);
  EXPECT_EQ(cluster.leader(), NodeId{1});
}

TEST(EarlyElection, FollowersThatRestartTogetherDeposeNoLeader) {
  CoreCluster cluster(slow_timers(3));
  elect_first(cluster);
  for (const std::uint64_t id : {2, 3}) {
    cluster.crash({id});
    cluster.cut({1}, {id});
  }
  for (const std::uint64_t id : {2, 3}) restart_and_look(cluster, id);
  cluster.advance(ms(1'000));
  cluster.heal();
  cluster.advance(ms(200));
  EXPECT_EQ(cluster.core({2}).leader(), NodeId{1});
  EXPECT_EQ(cluster.core({2}).term(), Term{2});
}

}  // namespace
}  // namespace zraft::raft
