// SPDX-License-Identifier: Apache-2.0
//
// When the entries of a busy group take the place of its heartbeats, and when they must not.
#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

constexpr NodeId leader{1};
constexpr std::uint64_t followers = 2;
constexpr std::uint64_t intervals = 20;  // the length of write_for_a_while() in heartbeat intervals
constexpr std::uint64_t timeouts = 4;    // the length of write_for_a_while() in election timeouts

// Each entry is acknowledged before the next one, which follows within a heartbeat interval.
void write_for_a_while(CoreCluster& cluster) {
  cluster.forget_sent();
  for (int i = 0; i < 30; ++i) {
    cluster.propose(leader, {"x"});
    cluster.advance(ms(40));
  }
}

TEST(Heartbeats, OfABusyGroupComeOnceInAnElectionTimeout) {
  CoreCluster cluster(cluster_of(3));
  cluster.advance(ms(600));
  write_for_a_while(cluster);
  EXPECT_EQ(cluster.sent("heartbeat"), timeouts * followers);
  EXPECT_EQ(cluster.core(leader).term(), Term{2});
}

TEST(Heartbeats, TellTheLastCommitWithinAnInterval) {
  CoreCluster cluster(cluster_of(3));
  cluster.advance(ms(600));
  write_for_a_while(cluster);
  cluster.propose(leader, {"last"});
  cluster.advance(cluster.core(leader).config().heartbeat_interval + cluster_of(3).network);
  EXPECT_EQ(cluster.applied({2}).back(), "last");
}

TEST(Heartbeats, ContinueWhileAMemberAcknowledgesNothing) {
  CoreCluster cluster(cluster_of(3));
  cluster.advance(ms(600));
  cluster.crash({3});
  write_for_a_while(cluster);
  write_for_a_while(cluster);
  EXPECT_EQ(cluster.sent("heartbeat"), intervals * followers);
}

// The leader checks its quorum when it sends heartbeats, so postponing them would postpone that check.
TEST(Heartbeats, AreNotPostponedWhenTheOthersAreSilent) {
  OneCore bench = leading();
  const Instant heard = bench.now();
  for (int count = 0; count < 4; ++count) bench.tick();
  bench.pass(ms(30));
  const Instant due = bench->deadline();
  bench.receive(2, 2, HeartbeatReply{});
  bench.tick();
  ASSERT_EQ(bench.now(), due);
  bench.pass(ms(30));
  ASSERT_GT(bench.now() - heard, bench->config().election_timeout);
  bench.give(Propose{{1}, "x"});
  EXPECT_EQ(bench->deadline(), due + bench->config().heartbeat_interval);
}

// The follower acts like a member whose disk is full: it acknowledges each probe, and drops the entries.
TEST(Heartbeats, DoNotWaitForEntriesThatAreSentAgain) {
  OneCore bench;
  bench.lead();
  for (const std::uint64_t member : {2U, 3U}) bench.receive(member, 2, Appended{.match = {2}});
  bench.tick();
  bench.give(Propose{.id = {1}, .data = "x"});
  const Instant due = bench->deadline();
  bench.pass(ms(10));
  std::vector<Input> answers;
  for (const NodeId member : {NodeId{2}, NodeId{3}}) {
    const AppendRejected rejected{.rejected = {3}, .hint = at(2, 2)};
    answers.emplace_back(Receive{{.from = member, .to = leader, .term = {2}, .body = rejected}});
    answers.emplace_back(Receive{{.from = member, .to = leader, .term = {2}, .body = Appended{.match = {2}}}});
  }
  bench.forget();
  bench.give_all(std::move(answers));
  EXPECT_EQ(bench.sent<Append>().size(), followers);
  EXPECT_EQ(bench->deadline(), due);
}

TEST(Heartbeats, ContinueForALease) {
  CoreCluster::Options options = cluster_of(3);
  options.config.lease_reads = true;
  CoreCluster cluster(options);
  cluster.advance(ms(600));
  write_for_a_while(cluster);
  EXPECT_EQ(cluster.sent("heartbeat"), intervals * followers);
}

TEST(Heartbeats, ABusyLeaderNoticesItsStalledDiskInTime) {
  CoreCluster cluster(cluster_of(3));
  cluster.advance(ms(600));
  write_for_a_while(cluster);
  cluster.hold_writes(leader);
  const Config config = cluster.core(leader).config();
  const Instant stalled = cluster.now();
  while (cluster.core(leader).is_leader()) {
    ASSERT_LE(cluster.now() - stalled, config.election_timeout * 2 + config.heartbeat_interval);
    cluster.propose(leader, {"x"});
    cluster.advance(ms(30));
  }
}

TEST(Announcements, ReachOnlyMembersThatGetNoEntries) {
  OneCore bench = leading();
  bench.give(Announce{});
  EXPECT_EQ(bench.sent_to<Committed>(3)->index, bench->commit());
  bench.give_all({Propose{{1}, "x"}, Announce{}});
  EXPECT_TRUE(bench.sent<Committed>().empty());
}

// Messages may be reordered, so the follower's entry at the announced index may still be from a former leader.
TEST(Announcements, CommitOnlyAnEntryOfTheirTerm) {
  OneCore bench({.log = {1, 1, 1}, .hard_state = {.term = {1}}});
  bench.receive(2, 2, Heartbeat{});
  bench.receive(2, 2, Committed{{3}});
  bench.receive(2, 2, Committed{{9}});
  EXPECT_LT(bench->commit(), Index{2});
  bench.append(2, 2, at(1, 2), {entry(2, 3)});
  bench.receive(2, 2, Committed{{3}});
  EXPECT_EQ(bench->commit(), Index{3});
}

}  // namespace
}  // namespace zraft::raft
