// SPDX-License-Identifier: Apache-2.0
//
// One turn of the node: all inputs since the last turn are one batch; messages are sent before the write starts;
// nothing is acknowledged before the log reports it as durable; committed entries are applied in order; and timers
// follow the core's deadline.
#include <gtest/gtest.h>

#include "test/node/bench.h"

namespace zraft::node::test {
namespace {

class NodeTurn : public NodeBench {};

TEST_F(NodeTurn, CombinesAllInputsIntoOneWriteAndOneMessageToEachMember) {
  make();
  lead();
  acknowledge(3);
  forget();
  for (int i = 0; i < 100; ++i) propose("c" + std::to_string(i));
  log.is_prompt = false;
  loop.run();
  ASSERT_EQ(log.held.size(), 1U);
  EXPECT_EQ(log.held[0].write.entries.size(), 100U);
  EXPECT_EQ(sent<raft::Append>().size(), 2U);
}

TEST_F(NodeTurn, IsScheduledOnceForAnyNumberOfInputs) {
  make();
  for (int i = 0; i < 5; ++i) receive(2, 2, raft::Heartbeat{{0}, {}});
  query("", ReadMode::stale);
  propose("a");
  log.is_prompt = false;
  EXPECT_TRUE(loop.step());
  EXPECT_FALSE(loop.step());
  EXPECT_TRUE(is_answered("a"));
}

TEST_F(NodeTurn, BeginsOnlyAfterTheCallThatScheduledIt) {
  make();
  lead();
  forget();
  propose("a");
  propose("bad");
  query("", ReadMode::stale);
  query("b");
  receive(2, 2, raft::Appended{{2}});
  EXPECT_TRUE(journal.empty());
  loop.run();
  EXPECT_FALSE(journal.empty());
}

// Thesis 10.2.1: the leader and its followers write to disk in parallel.
TEST_F(NodeTurn, SendsMessagesBeforeItBeginsToWrite) {
  make();
  lead();
  acknowledge(3);
  forget();
  log.is_prompt = false;
  propose("a");
  loop.run();
  EXPECT_EQ(journal, (Journal{"send append to 2", "send append to 3", "write w3"}));
}

TEST_F(NodeTurn, P28_AFollowerAcknowledgesOnlyDurableEntries) {
  make({.hard_state = {{2}, {}}});
  log.is_prompt = false;
  bring(2, 2, raft::Append{at(1, 1), {1}, {entry(2, 2)}});
  EXPECT_TRUE(sent<raft::Appended>().empty());
  log.complete();
  loop.run();
  ASSERT_EQ(sent<raft::Appended>().size(), 1U);
  EXPECT_EQ(sent<raft::Appended>()[0].match, raft::Index{2});
}

TEST_F(NodeTurn, P01_AVoteIsSentWhenItIsDurable) {
  make();
  log.is_prompt = false;
  bring(2, 2, raft::RequestVote{at(1, 1)});
  EXPECT_TRUE(sent<raft::Vote>().empty());
  EXPECT_EQ(log.held.at(0).write.hard_state, (raft::HardState{{2}, raft::NodeId{2}}));
  log.complete();
  loop.run();
  ASSERT_EQ(sent<raft::Vote>().size(), 1U);
  EXPECT_TRUE(sent<raft::Vote>()[0].granted);
}

TEST_F(NodeTurn, AWriteDoesNotWaitForThePreviousOne) {
  make();
  lead();
  log.is_prompt = false;
  for (const char* data : {"a", "b", "c"}) {
    propose(data);
    loop.run();
  }
  ASSERT_EQ(log.held.size(), 3U);
  acknowledge(2);
  EXPECT_TRUE(told.empty());
  log.complete();
  loop.run();
  EXPECT_EQ(machine.all, "a");
  EXPECT_TRUE(is_answered("a"));
  EXPECT_FALSE(is_answered("b"));
  log.complete();
  log.complete();
  loop.run();
  EXPECT_EQ(machine.all, "abc");
}

// A majority may store an entry before the leader's own disk does. The leader applies it only when its own write is
// durable.
TEST_F(NodeTurn, AppliesOnlyEntriesThatAreDurableHere) {
  make();
  lead();
  log.is_prompt = false;
  propose("a");
  loop.run();
  acknowledge(2);
  acknowledge(3);
  EXPECT_EQ(node->core().commit(), raft::Index{3});
  EXPECT_EQ(machine.all, "");
  log.complete();
  loop.run();
  EXPECT_EQ(machine.all, "a");
}

TEST_F(NodeTurn, TheModeDecidesAboutEntriesButTermAndVoteAreAlwaysDurable) {
  struct Case {
    SyncMode mode;
    Durability of_leader;
    Durability of_follower;
  };
  using enum Durability;
  for (const Case& c : {Case{SyncMode::durable, durable, durable}, Case{SyncMode::leader_dirty, buffered, durable},
                        Case{SyncMode::dirty, buffered, buffered}}) {
    options.sync_mode = c.mode;
    make();
    log.is_prompt = false;
    bring(2, 2, raft::RequestVote{at(1, 1)});
    EXPECT_EQ(log.held.at(0).durability, durable) << "votes are durable in every mode";
    log.is_prompt = true;
    log.complete();
    loop.run();
    log.is_prompt = false;
    bring(2, 2, raft::Append{at(1, 1), {1}, {entry(2, 2)}});
    EXPECT_EQ(log.held.at(0).durability, c.of_follower);
    log.is_prompt = true;
    log.complete();
    lead();
    log.is_prompt = false;
    propose("a");
    loop.run();
    EXPECT_EQ(log.held.at(0).durability, c.of_leader);
    node.reset();
    log.held.clear();
    log.is_prompt = true;
    transport.sent.clear();
  }
}

// --- applying ---

TEST_F(NodeTurn, TheStateMachineReceivesCommandsInTheOrderOfTheLog) {
  make({.hard_state = {{2}, {}}});
  bring(2, 2, raft::Append{at(1, 1), {4}, {entry(2, 2, "a"), entry(2, 3, "b"), entry(2, 4, "c")}});
  const raft::Record noop = raft::Record::make(raft::bench_group, at(2, 5), raft::EntryType::noop, {}, "");
  bring(2, 2, raft::Append{at(2, 4), {5}, {noop}});
  EXPECT_EQ(machine.all, "abc");
  EXPECT_EQ(observer.applied, (std::vector<raft::Position>{at(1, 1), at(2, 2), at(2, 3), at(2, 4), at(2, 5)}));
  EXPECT_EQ(node->core().applied(), raft::Index{5});
}

TEST_F(NodeTurn, ClusterTimeNeverGoesBack) {
  make();
  lead();
  for (int i = 0; i < 10; ++i) {
    propose("c");
    loop.advance(Duration::milliseconds(3));
    acknowledge(2);
  }
  ASSERT_EQ(machine.times.size(), 10U);
  EXPECT_TRUE(std::ranges::is_sorted(machine.times));
  EXPECT_LT(machine.times.front(), machine.times.back());
}

// Thesis 3.8: a volatile state machine gets all entries again. A long log is applied in several turns, so that it does
// not block the loop.
TEST_F(NodeTurn, AfterARestartTheStateMachineGetsTheWholeLogInSeveralTurns) {
  Setup setup{.voters = 1, .log = std::vector<std::uint64_t>(5000, 1), .hard_state = {{1}, raft::NodeId{1}}};
  log.is_prompt = false;
  make(std::move(setup));
  loop.advance(Duration::milliseconds(1));
  log.complete();  // the vote for itself
  loop.run();
  EXPECT_EQ(machine.count, 0) << "the commit index is not known yet";
  log.complete();  // the no-op
  std::vector<int> seen;
  while (loop.step()) seen.push_back(machine.count);
  EXPECT_EQ(seen, (std::vector<int>{0, 1023, 2047, 3071, 4095, 4999}));
  EXPECT_EQ(node->core().applied(), raft::Index{5001});
}

TEST_F(NodeTurn, I41_DoesNotApplyAnEntryThatWasDamagedInMemory) {
  make({.hard_state = {{2}, {}}});
  auto bytes = std::make_shared<Bytes>(entry(2, 2, "good").bytes());
  const auto record = raft::Record::parse(bytes, *bytes);
  ASSERT_TRUE(record);
  bring(2, 2, raft::Append{at(1, 1), {1}, {*record}});
  bytes->back() = '!';
  bring(2, 2, raft::Heartbeat{.commit = {2}, .round = {}, .match = at(2, 2)});
  EXPECT_EQ(machine.all, "");
  ASSERT_TRUE(node->stopped());
  EXPECT_EQ(node->stopped()->code, Code::corrupt);
  EXPECT_NE(node->stopped()->text.find("entry 2"), std::string::npos);
}

// --- the members ---

TEST_F(NodeTurn, ConnectsAtTheStartAndWhenTheMembershipChanges) {
  make();
  EXPECT_EQ(journal.at(0), "connect to 3");
  forget();
  bring(2, 2, raft::Append{at(1, 1), {1}, {raft::membership_entry(2, 2, voters_up_to(5))}});
  EXPECT_EQ(journal.at(0), "connect to 5");
  forget();
  // The membership is rolled back with its entry (P46).
  bring(3, 3, raft::Append{at(1, 1), {1}, {entry(3, 2)}});
  EXPECT_EQ(journal.at(0), "connect to 3");
}

// --- time ---

TEST_F(NodeTurn, TheCoreGetsATickAtItsDeadline) {
  make();
  const Instant due = node->core().deadline();
  forget();
  loop.advance(due - loop.now() - Duration::nanoseconds(1));
  EXPECT_TRUE(transport.sent.empty());
  loop.advance(Duration::nanoseconds(1));
  EXPECT_EQ(sent<raft::RequestPreVote>().size(), 2U);
}

TEST_F(NodeTurn, APostponedDeadlineSetsNoSecondTimer) {
  make();
  for (int i = 0; i < 100; ++i) {
    bring(2, 2, raft::Heartbeat{{1}, {}});
    EXPECT_EQ(loop.timers(), 1U);
    loop.advance(Duration::milliseconds(50));
  }
  EXPECT_TRUE(sent<raft::RequestPreVote>().empty());
}

// --- reads of limited staleness ---

class NodeBounded : public NodeBench {
 protected:
  void bounded(const std::string& data, Duration staleness_max) {
    node->query(data, ReadMode::bounded, loop.now() + Duration::seconds(60),
                [this, data](Reply reply) { note(data, std::move(reply)); }, staleness_max);
  }
  // Makes the node leader, and confirms a linearizable read at this moment.
  void lead_and_read() {
    make();
    lead();
    query("first");
    loop.run();
    confirm_round(2);
    ASSERT_TRUE(is_answered("first"));
    forget();
  }
};

TEST_F(NodeBounded, ARecentConfirmationIsSufficientWithinTheBound) {
  lead_and_read();
  loop.advance(Duration::milliseconds(100));
  forget();
  bounded("old", Duration::milliseconds(150));
  loop.run();
  EXPECT_TRUE(is_answered("old"));
  EXPECT_TRUE(sent<raft::Heartbeat>().empty()) << "no heartbeat is needed";
}

TEST_F(NodeBounded, AReadWithAnExceededBoundIsLinearizable) {
  lead_and_read();
  loop.advance(Duration::milliseconds(100));
  bounded("newer", Duration::milliseconds(50));
  loop.run();
  EXPECT_FALSE(is_answered("newer"));
  confirm_round(2);
  EXPECT_TRUE(is_answered("newer"));
  bounded("after it", Duration::milliseconds(50));
  loop.run();
  EXPECT_TRUE(is_answered("after it")) << "later reads use the same confirmation";
}

TEST_F(NodeBounded, TheBoundAppliesUntilTheAnswer) {
  lead_and_read();
  bounded("late", Duration::milliseconds(150));
  loop.pause(Duration::milliseconds(200));  // the process was paused before it checked the time
  loop.run();
  EXPECT_FALSE(is_answered("late"));
}

TEST_F(NodeBounded, AFollowerContactsItsLeaderOnceForManyReads) {
  make();
  bring(2, 2, raft::Append{{{1}, {1}}, {2}, {entry(2, 2)}});
  bounded("a", Duration::milliseconds(500));
  loop.run();
  ASSERT_EQ(sent<raft::RequestReadIndex>().size(), 1U);
  bring(2, 2, raft::ReadIndex{sent<raft::RequestReadIndex>()[0].attempt, {2}});
  EXPECT_TRUE(is_answered("a"));
  forget();
  bounded("b", Duration::milliseconds(500));
  loop.run();
  EXPECT_TRUE(is_answered("b"));
  EXPECT_TRUE(transport.sent.empty());
}

TEST_F(NodeBounded, AFollowerDoesNotWaitForEntriesOfALaterRead) {
  make();
  bring(2, 2, raft::Append{{{1}, {1}}, {2}, {entry(2, 2)}});
  bounded("a", Duration::milliseconds(500));
  loop.run();
  bring(2, 2, raft::ReadIndex{sent<raft::RequestReadIndex>().at(0).attempt, {2}});
  forget();
  query("newer", ReadMode::follower);
  loop.run();
  bring(2, 2, raft::ReadIndex{sent<raft::RequestReadIndex>().at(0).attempt, {3}});
  bounded("b", Duration::milliseconds(500));
  loop.run();
  EXPECT_FALSE(is_answered("newer"));
  EXPECT_TRUE(is_answered("b"));
}

// --- quiescence ---

class NodeQuiesce : public NodeBench {
 protected:
  void follow() {
    options.core.quiesce_after = Duration::milliseconds(500);
    make();
    bring(2, 2, raft::Append{{{1}, {1}}, {2}, {entry(2, 2)}});
  }
  void ask_to_quiesce() {
    bring(2, 2, raft::Heartbeat{.commit = {2}, .round = {1}, .may_quiesce = true, .match = at(2, 2)});
  }
};

TEST_F(NodeQuiesce, OnlyAMemberWhoseLeadersProcessIsMonitoredQuiesces) {
  follow();
  ask_to_quiesce();
  EXPECT_FALSE(node->core().is_quiesced());
  transport.watched[{2}] = loop.now();
  ask_to_quiesce();
  EXPECT_TRUE(node->core().is_quiesced());
}

TEST_F(NodeQuiesce, AQuiescedMemberHasNoTimer) {
  follow();
  transport.watched[{2}] = loop.now();
  ask_to_quiesce();
  loop.advance(Duration::seconds(5));  // the old timer has expired by now
  EXPECT_TRUE(node->core().is_quiesced());
  EXPECT_EQ(loop.timers(), 0U);
}

TEST_F(NodeQuiesce, AMemberCampaignsWhenItsLeadersProcessIsLost) {
  follow();
  transport.watched[{2}] = loop.now();
  ask_to_quiesce();
  loop.advance(Duration::seconds(5));
  transport.watched.clear();
  node->wake();
  loop.run();
  EXPECT_FALSE(node->core().is_quiesced());
  forget();
  loop.advance(Duration::milliseconds(700));
  EXPECT_FALSE(sent<raft::RequestPreVote>().empty());
}

TEST_F(NodeQuiesce, AMemberKnowsWhenItsLeadersProcessWasLastHeard) {
  follow();
  transport.watched[{2}] = loop.now();
  ask_to_quiesce();
  loop.advance(Duration::seconds(5));
  transport.watched[{2}] = loop.now() - Duration::milliseconds(20);
  forget();
  bring(3, 2, raft::RequestPreVote{{3}, {{2}, {2}}, {1}});
  ASSERT_EQ(sent<raft::PreVote>().size(), 1U);
  EXPECT_FALSE(sent<raft::PreVote>()[0].granted);
}

// During many long scans, the node must still answer the leader. Otherwise there would be an election.
TEST_F(NodeTurn, ReadsReleaseTheLoopAfterAWhile) {
  make({.hard_state = {{2}, {}}});
  machine.on_query = [this] { loop.pause(Duration::milliseconds(1)); };
  for (int i = 0; i < 100; ++i) query("scan " + std::to_string(i), ReadMode::stale);
  EXPECT_TRUE(loop.step());
  EXPECT_LE(told.size(), 5U);
  receive(2, 2, raft::Heartbeat{{1}, {}});
  EXPECT_TRUE(loop.step());
  EXPECT_EQ(sent<raft::HeartbeatReply>().size(), 1U);
  EXPECT_LE(told.size(), 10U);
  loop.run();
  EXPECT_EQ(told.size(), 100U);
}

// The disk is nearly full. The remaining space is reserved for terms, votes and snapshots.
TEST_F(NodeTurn, W56_ALeaderWithAFullLogRefusesCommandsAndHandsOver) {
  make();
  lead();
  acknowledge(3);
  log.room = 200;
  propose("fits");
  propose(std::string(300, 'x'));
  loop.run();
  EXPECT_FALSE(is_answered("fits"));
  const Reply refused = answer_to(std::string(300, 'x'));
  EXPECT_EQ(refused.error.code, Code::busy);
  EXPECT_NE(refused.error.text.find("disk of the leader's log is full"), std::string::npos) << refused.error.text;
  acknowledge(2);
  EXPECT_EQ(answer_to("fits").error.code, Code::ok);
  EXPECT_EQ(sent<raft::TimeoutNow>().size(), 1U) << "another member is asked to lead";
}

TEST_F(NodeTurn, W56_AFollowerWithAFullLogAcceptsNoEntriesButVotes) {
  make({.hard_state = {{2}, {}}});
  log.room = 0;
  bring(2, 2, raft::Append{at(1, 1), {1}, {entry(2, 2)}});
  EXPECT_TRUE(sent<raft::Appended>().empty());
  EXPECT_EQ(node->core().log().last().index, raft::Index{1});
  bring(2, 2, raft::Heartbeat{{1}, {}});
  EXPECT_EQ(sent<raft::HeartbeatReply>().size(), 1U);
  const raft::Record noop = raft::Record::make(raft::bench_group, at(3, 2), raft::EntryType::noop, {}, "");
  bring(3, 3, raft::Append{at(1, 1), {1}, {noop}});
  EXPECT_EQ(sent<raft::Appended>().size(), 1U) << "without its first entry, a new leader could not answer reads";
  forget();
  log.room = 1000;
  bring(3, 3, raft::Append{at(3, 2), {1}, {entry(3, 3)}});
  EXPECT_EQ(sent<raft::Appended>().size(), 1U);
}

TEST_F(NodeTurn, WaitsWithAnElectionWhileOtherGroupsHaveTooMany) {
  make();
  transport.has_elections = true;
  loop.advance(Duration::seconds(2));
  EXPECT_TRUE(sent<raft::RequestPreVote>().empty());
  transport.has_elections = false;
  loop.advance(options.core.election_timeout * 2);
  EXPECT_EQ(sent<raft::RequestPreVote>().size(), 2U);
}

}  // namespace
}  // namespace zraft::node::test
