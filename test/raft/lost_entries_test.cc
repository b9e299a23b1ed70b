// SPDX-License-Identifier: Apache-2.0
//
// Members whose log lost entries that they had acknowledged (zraft/raft/lost_entries.cc). test/scripts/lost_entries.txt
// shows a complete example.
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

// Has 1^1 and 1^2, but had also acknowledged 1^3 and 1^4 to leader 2.
OneCore with_a_loss() {
  OneCore bench({.log = {1, 1}, .hard_state = {{1}, {}}});
  bench.receive(2, 1, Heartbeat{.commit = {2}, .round = {}, .sent = {}, .match = at(1, 4)});
  return bench;
}

TEST(LostEntries, AreDetectedByTheHeartbeatsOfTheLeader) {
  OneCore bench = with_a_loss();
  EXPECT_TRUE(bench->hard_state().is_incomplete);
  ASSERT_EQ(bench.writes().size(), 1U);
  EXPECT_TRUE(bench.writes()[0].hard_state->is_incomplete) << "it must survive another restart";
  EXPECT_EQ(bench.sent_to<LostEntries>(2)->last, at(1, 2));
}

// The disk was replaced by an older image, and another entry is at the index of the acknowledged one.
TEST(LostEntries, AreDetectedIfAnotherEntryIsAtTheirIndex) {
  OneCore bench({.log = {1, 1, 1}, .hard_state = {{2}, {}}});
  bench.receive(2, 2, Heartbeat{.commit = {3}, .round = {}, .sent = {}, .match = at(2, 3)});
  EXPECT_TRUE(bench->hard_state().is_incomplete);
  EXPECT_EQ(bench->commit(), Index{}) << "entry 3 of the leader is a different one";
}

TEST(LostEntries, AreReportedOnlyWhenTheIncompleteStateIsDurable) {
  OneCore bench({.hard_state = {{1}, {}}, .auto_write = false});
  bench.receive(2, 1, Heartbeat{.commit = {1}, .round = {}, .sent = {}, .match = at(1, 4)});
  EXPECT_TRUE(bench.sent<LostEntries>().empty());
  bench.complete_write();
  EXPECT_EQ(bench.sent<LostEntries>().size(), 1U);
}

// 1. This member voted for 3 at term 5, and then lost the vote and its newest entries.
// 2. Leader 2 of term 1 is still active. With this member it would have a majority, and so has leader 3.
TEST(LostEntries, AMemberConfirmsNothingBeforeTheLeaderKnows) {
  OneCore bench = with_a_loss();
  const auto asked = bench.sent_to<LostEntries>(2);
  bench.append(2, 1, at(1, 2), {entry(1, 3)}, 2);
  bench.append(2, 1, at(1, 4), {}, 2);
  bench.receive(2, 1, Heartbeat{.commit = {2}, .round = {}});
  EXPECT_TRUE(bench.everything_sent().empty());
  bench.receive(2, 1, ReadIndex{asked->attempt, {5}});
  bench.append(2, 1, at(1, 2), {entry(1, 3)}, 2);
  EXPECT_EQ(bench.sent_to<Appended>(2)->match, Index{3});
  bench.append(3, 2, at(1, 3), {}, 2);
  EXPECT_TRUE(bench.sent<Appended>().empty()) << "the next leader does not know";
  EXPECT_NE(bench.sent_to<LostEntries>(3)->attempt, asked->attempt);
}

// The leader has dropped the entry that this member has acknowledged last, and cannot name its term.
TEST(LostEntries, AHeartbeatWithoutAMatchCommitsNothing) {
  OneCore bench({.log = {1, 1, 1}, .hard_state = {{2}, {}}});
  bench.receive(2, 2, Heartbeat{.commit = {3}, .round = {}});
  EXPECT_EQ(bench->commit(), Index{});
  EXPECT_FALSE(bench->hard_state().is_incomplete);
  bench.receive(2, 2, Heartbeat{.commit = {4}, .round = {}});
  EXPECT_TRUE(bench->hard_state().is_incomplete) << "it has acknowledged entry 4";
}

// It may have voted for the leader of this term, and lost that vote.
TEST(LostEntries, InTheTermOfItsRecoveryAMemberVotesOnlyForTheLeader) {
  OneCore bench = with_a_loss();
  const auto asked = bench.sent_to<LostEntries>(2);
  bench.receive(2, 1, ReadIndex{asked->attempt, {3}});
  bench.append(2, 1, at(1, 2), {entry(1, 3)}, 3);
  ASSERT_FALSE(bench->hard_state().is_incomplete);
  bench.tick();
  bench.pass(bench->config().election_timeout);
  bench.receive(3, 1, RequestVote{at(1, 9)});
  EXPECT_FALSE(bench.sent_to<Vote>(3)->granted);
}

TEST(LostEntries, AMemberThatLacksThemNeitherVotesNorCampaigns) {
  OneCore bench({.log = {1, 1}, .hard_state = {.term = {1}, .vote = {}, .is_incomplete = true}});
  bench.receive(2, 1, RequestPreVote{{2}, at(1, 2)});
  EXPECT_FALSE(bench.sent_to<PreVote>(2)->granted);
  bench.receive(2, 2, RequestVote{at(1, 2)});
  EXPECT_FALSE(bench.sent_to<Vote>(2)->granted);
  for (int i = 0; i < 5; ++i) bench.tick();
  EXPECT_TRUE(bench.is_follower());
  bench.receive(2, 3, Heartbeat{{}, {}});
  bench.receive(2, 3, TimeoutNow{});
  EXPECT_TRUE(bench.is_follower()) << "it does not accept a handover either";
}

// Member 2 was never the leader of this term. Member 3 is.
TEST(LostEntries, AMemberThatLacksThemLeavesASilentLeader) {
  OneCore bench({.log = {1, 1}, .hard_state = {.term = {1}, .vote = {}, .is_incomplete = true}});
  bench.receive(2, 1, Heartbeat{});
  EXPECT_EQ(bench->leader(), NodeId{2});
  bench.tick();
  EXPECT_EQ(bench->leader(), std::nullopt);
  bench.receive(3, 1, Heartbeat{});
  EXPECT_EQ(bench->leader(), NodeId{3});
}

TEST(LostEntries, AMemberIsCompleteWhenAllCommittedEntriesAreDurableAgain) {
  OneCore bench = with_a_loss();
  const auto asked = bench.sent_to<LostEntries>(2);
  bench.receive(2, 1, ReadIndex{asked->attempt + 1, {1}});
  EXPECT_TRUE(bench->hard_state().is_incomplete) << "the answer belongs to another request";
  bench.receive(2, 1, ReadIndex{asked->attempt, {4}});
  bench.append(2, 1, at(1, 2), {entry(1, 3)}, 4);
  EXPECT_TRUE(bench->hard_state().is_incomplete);
  bench.auto_write(false);
  bench.append(2, 1, at(1, 3), {entry(1, 4)}, 4);
  EXPECT_EQ(bench->commit(), Index{4});
  EXPECT_TRUE(bench->hard_state().is_incomplete) << "4 is not durable yet";
  bench.auto_write(true);
  EXPECT_FALSE(bench->hard_state().is_incomplete);
  EXPECT_FALSE(bench.writes().back().hard_state->is_incomplete);
}

// Otherwise a leader could hand its vote to members that cannot vote after a crash, and only a leader can repair them.
TEST(LostEntries, TheFenceIsReportedAsAppliedOnlyWhenTheRepairIsDurable) {
  OneCore bench = with_a_loss();
  bench.receive(2, 1, ReadIndex{bench.sent_to<LostEntries>(2)->attempt, {4}});
  bench.give(SnapshotInstalled{{.last = at(1, 4), .membership = voters_up_to(3)}});
  EXPECT_EQ(bench.sent_to<Appended>(2)->applied, Index{3}) << "it did not wait for the write that ends the repair";
  bench.receive(2, 1, Heartbeat{.commit = {4}, .round = {}, .sent = {}, .match = at(1, 4)});
  EXPECT_EQ(bench.sent_to<HeartbeatReply>(2)->applied, Index{4});
}

TEST(LostEntries, AReportWithoutAnAnswerIsRepeated) {
  OneCore bench = with_a_loss();
  const auto first = bench.sent_to<LostEntries>(2);
  bench.receive(2, 1, Heartbeat{{2}, {}});
  EXPECT_TRUE(bench.sent<LostEntries>().empty());
  bench.pass(ms(300));
  bench.receive(2, 1, Heartbeat{{2}, {}});
  const auto second = bench.sent_to<LostEntries>(2);
  ASSERT_TRUE(second);
  EXPECT_EQ(second->attempt, first->attempt) << "so the leader appends only one fence";
}

TEST(LostEntries, ARepairOutlastsAPauseBetweenTwoHeartbeats) {
  OneCore bench = with_a_loss();
  bench.receive(2, 1, ReadIndex{bench.sent_to<LostEntries>(2).value().attempt, {3}});
  bench.append(2, 1, at(1, 2), {entry(1, 3)}, 2);
  bench.tick();
  ASSERT_EQ(bench->leader(), std::nullopt);
  bench.receive(2, 1, Heartbeat{.commit = {3}, .round = {}, .sent = {}, .match = at(1, 3)});
  EXPECT_FALSE(bench->hard_state().is_incomplete);
  EXPECT_TRUE(bench.sent<LostEntries>().empty());
}

// --- the leader ---

// Leads term 2 with entries 2 (no-op) to 4. Member 2 has acknowledged all of them.
OneCore leading_with_two_commands() {
  OneCore bench;
  bench.lead();
  for (const char* command : {"a", "b"}) bench.give(Propose{{1}, command});
  bench.receive(2, 2, Appended{{4}});
  bench.forget();
  return bench;
}

const Progress& progress(const OneCore& bench, std::uint64_t id) {
  return *std::get<Leader>(bench->role()).progresses.find({id});
}

TEST(LostEntries, TheLeaderInformsEachMemberOfItsAcknowledgements) {
  OneCore bench = leading_with_two_commands();
  bench.tick();
  for (const auto& [to, heartbeat] : bench.sent<Heartbeat>()) {
    EXPECT_EQ(heartbeat.match, to == NodeId{2} ? at(2, 4) : Position{});
  }
}

TEST(LostEntries, TheLeaderDropsTheAcknowledgementsAndSendsTheEntriesAgain) {
  OneCore bench = leading_with_two_commands();
  bench.receive(2, 2, LostEntries{77, at(2, 2)});
  EXPECT_EQ(progress(bench, 2).match(), Index{});
  const auto append = bench.sent_to<Append>(2);
  ASSERT_TRUE(append);
  EXPECT_EQ(append->previous, at(2, 2));
  EXPECT_EQ(append->entries.size(), 3U);
  EXPECT_EQ(append->entries.back().type(), EntryType::noop);
  const auto told = bench.sent_to<ReadIndex>(2);
  ASSERT_TRUE(told);
  EXPECT_EQ(told->attempt, 77U);
  EXPECT_EQ(told->index, Index{5});
}

// Together with the entries, member 2 may have lost its vote for 3 in a later term.
TEST(LostEntries, AMemberCountsForNoQuorumUntilTheOthersHaveCommittedTheFence) {
  OneCore bench = leading_with_two_commands();
  bench.receive(2, 2, LostEntries{77, at(2, 2)});
  bench.receive(2, 2, Appended{{5}});
  bench.give(ReadBarrier{{9}});
  bench.receive(2, 2, HeartbeatReply{bench.sent_to<Heartbeat>(2)->round, {}});
  EXPECT_EQ(bench->commit(), Index{4});
  EXPECT_TRUE(bench.answered<ReadReady>().empty());
  bench.receive(3, 2, Appended{{5}});
  EXPECT_EQ(bench->commit(), Index{5});
  bench.give(Propose{{1}, "c"});
  bench.receive(2, 2, Appended{{6}});
  EXPECT_EQ(bench->commit(), Index{6});
}

// 1. An acknowledgement of entry 5 is delayed.
// 2. Its sender loses entry 5 and reports the loss.
// 3. The acknowledgement arrives.
TEST(LostEntries, AnAcknowledgementFromBeforeTheLossDoesNotCount) {
  OneCore bench = leading_with_two_commands();
  bench.give(Propose{{1}, "c"});
  bench.receive(2, 2, LostEntries{77, at(2, 4)});
  EXPECT_EQ(bench.sent_to<ReadIndex>(2)->index, Index{6}) << "it votes again only with entry 5";
  bench.receive(2, 2, Appended{{5}});
  EXPECT_EQ(bench->commit(), Index{4});
}

// The member may have joined again with a shorter election timeout.
TEST(LostEntries, APromiseFromBeforeTheLossGrantsNoLease) {
  OneCore bench = leading({.config = {.lease_reads = true}});
  bench.receive(2, 2, promising(bench.now()));
  ASSERT_TRUE(bench->has_lease(bench.now()));
  bench.receive(2, 2, LostEntries{77, {}});
  bench.receive(3, 2, Appended{last(bench)});
  EXPECT_FALSE(bench->has_lease(bench.now()));
  bench.receive(2, 2, promising(bench.now()));
  EXPECT_FALSE(bench->has_lease(bench.now())) << "a late answer";
  bench.pass(ms(1));
  bench.receive(2, 2, promising(bench.now()));
  EXPECT_TRUE(bench->has_lease(bench.now()));
}

TEST(LostEntries, OnlyAnotherLossGetsAnotherFence) {
  OneCore bench = leading_with_two_commands();
  for (const std::uint64_t attempt : {77, 77, 78}) {
    bench.receive(2, 2, LostEntries{attempt, at(2, 4)});
    EXPECT_EQ(bench.sent_to<ReadIndex>(2)->index, Index{attempt - 72});
  }
}

TEST(LostEntries, NoFenceSpoilsAHandover) {
  OneCore bench = leading_with_two_commands();
  bench.give(Transfer{{1}, NodeId{2}});
  bench.receive(3, 2, LostEntries{77, at(2, 2)});
  EXPECT_EQ(bench->log().last(), at(2, 4));
}

// The other voter runs on an older copy of its disk.
TEST(LostEntries, OneOfTwoVotersObjectsToACandidateThatLacksACommittedEntry) {
  OneCore bench({.membership = voters_up_to(2), .log = {1, 1, 1}, .hard_state = {{1}, {}}});
  bench.append(2, 1, at(1, 3), {}, 3);
  bench.receive(2, 1, Heartbeat{.commit = {3}, .round = {}, .match = at(1, 4)});
  bench.pass(bench->config().election_timeout);
  bench.receive(2, 2, RequestVote{at(1, 2)});
  EXPECT_FALSE(bench.sent_to<Vote>(2)->is_incomplete);
  bench.receive(2, 3, RequestVote{at(1, 3)});
  EXPECT_TRUE(bench.sent_to<Vote>(2)->is_incomplete);
}

TEST(LostEntries, OneOfTwoVotersElectsTheOtherOneWhichRepairsIt) {
  for (const std::uint64_t loser : {1, 2}) {
    CoreCluster cluster(cluster_of(2));
    cluster.advance(ms(600));
    cluster.propose({1}, {"a"});
    cluster.advance(ms(100));
    cluster.crash({loser});
    cluster.lose_entries({loser}, 1, true);
    cluster.advance(ms(1000));
    cluster.restart({loser});
    cluster.advance(ms(2000));
    EXPECT_EQ(cluster.leader(), NodeId{3 - loser});
    EXPECT_FALSE(cluster.core({loser}).hard_state().is_incomplete);
    EXPECT_EQ(cluster.applied({loser}), std::vector<std::string>{"a"});
  }
}

TEST(LostEntries, AcknowledgementsContainTheNewestRoundOfTheMember) {
  OneCore bench;
  bench.receive(2, 2, Heartbeat{.commit = {}, .round = {7}});
  bench.append(2, 2, at(1, 1), {entry(2, 2)});
  EXPECT_EQ(bench.sent_to<Appended>(2)->round, Round{7});
  bench.append(3, 3, at(2, 2), {});
  EXPECT_EQ(bench.sent_to<Appended>(3)->round, Round{}) << "each leader counts its own rounds";
}

// The disk lost its newest writes, and none of the entries are left. The log on the disk still counts them.
TEST(LostEntries, TheLogOnTheDiskForgetsThem) {
  Config config;
  config.group = bench_group;
  config.self = {1};
  Recovered recovered;
  recovered.hard_state = {.term = {4}, .vote = {}, .is_incomplete = true};
  recovered.lost_up_to = {5};
  recovered.is_restarted = true;
  Core core(config, std::move(recovered), Instant{1});
  const Output output = core.take_output();
  ASSERT_TRUE(output.write);
  EXPECT_EQ(output.write->truncate_from, Index{1});
}

TEST(LostEntries, AreReportedAgainOnlyIfTheLeaderStillCountsOnThem) {
  OneCore bench = with_a_loss();
  bench.receive(2, 1, ReadIndex{.attempt = bench.sent_to<LostEntries>(2).value().attempt, .index = {5}});
  bench.pass(ms(300));
  bench.receive(2, 1, Heartbeat{});
  EXPECT_FALSE(bench.sent_to<LostEntries>(2));
  bench.receive(2, 1, Heartbeat{.match = at(1, 4)});
  EXPECT_TRUE(bench.sent_to<LostEntries>(2));
}

TEST(LostEntries, NoOfferOfASnapshotIsAcknowledgedBeforeTheLeaderKnowsOfThem) {
  OneCore bench = with_a_loss();
  bench.receive(2, 1, OfferSnapshot{at(0, 0)});
  EXPECT_FALSE(bench.sent_to<Appended>(2));
}

TEST(LostEntries, TheirReportIsASignOfLifeAndMayLackNothingThatWasAcknowledged) {
  OneCore bench = leading();
  bench.pass(ms(200));
  bench.receive(2, 2, LostEntries{.attempt = 7, .last = bench->log().last()});
  EXPECT_EQ(std::get<Leader>(bench->role()).progresses.find({2})->answered(), bench.now());
  EXPECT_EQ(bench.story(), std::vector<Bytes>{});
}

}  // namespace
}  // namespace zraft::raft
