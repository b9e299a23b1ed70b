// SPDX-License-Identifier: Apache-2.0
//
// A limit of a node never blocks the work that would free it, and a node retries no request that nobody waits for.
#include <gtest/gtest.h>

#include "test/node/bench.h"

namespace zraft::node::test {
namespace {

class NodeLimits : public NodeBench {
 protected:
  // Restarts with ten entries in a log whose limit is about three. No snapshot is due.
  void restart_with_full_log() {
    options.core.uncommitted_bytes_max = 50;
    options.core.log_bytes_max = 100;
    make({.log = std::vector<std::uint64_t>(10, 1), .hard_state = {.term = {1}}});
  }
  static raft::Record noop(std::uint64_t term, std::uint64_t index) {
    return raft::Record::make(raft::bench_group, at(term, index), raft::EntryType::noop, {}, "");
  }
  [[nodiscard]] std::uint64_t last() const { return node->core().log().last().index.value; }
};

TEST_F(NodeLimits, AFullLeaderWritesASnapshotAlthoughNoneIsDue) {
  restart_with_full_log();
  lead();
  propose("a");
  loop.run();
  EXPECT_EQ(answer_to("a").error.code, Code::busy);
  propose("b");
  loop.run();
  acknowledge(2);
  EXPECT_EQ(answer_to("b").error.code, Code::ok);
}

TEST_F(NodeLimits, AFullFollowerWritesASnapshotAlthoughNoneIsDue) {
  restart_with_full_log();
  bring(2, 2, raft::Append{at(1, 10), {11}, {noop(2, 11)}});
  for (int attempt = 0; attempt < 2; ++attempt) bring(2, 2, raft::Append{at(2, 11), {11}, {entry(2, 12)}});
  EXPECT_EQ(last(), 12U);
}

TEST_F(NodeLimits, AFullFollowerMakesRoomSoThatItCanTakeOver) {
  restart_with_full_log();
  bring(2, 2, raft::Append{at(1, 10), {11}, {noop(2, 11)}});
  for (int count = 0; count < 2; ++count) bring(2, 2, raft::Heartbeat{});
  EXPECT_FALSE(sent<raft::HeartbeatReply>().back().is_full);
}

TEST_F(NodeLimits, AFullLogCausesNoSnapshotIfTheRulesAskForNone) {
  options.snapshots.entries = options.snapshots.bytes = 0;
  restart_with_full_log();
  lead();
  propose("a");
  loop.run();
  EXPECT_EQ(machine.snapshots_asked, 0);
}

TEST_F(NodeLimits, AFullDiskGivesItsReserveToTheEntriesThatANewLeaderMustCommit) {
  make({.hard_state = {.term = {1}}});
  log.room = 0;
  const raft::Append append{at(1, 1), {}, {entry(1, 2), noop(2, 3), entry(2, 4)}};
  bring(2, 2, append);
  EXPECT_EQ(last(), 1U) << "the rest of the reserve is for votes";
  log.reserve = 1'000;
  bring(2, 2, append);
  EXPECT_EQ(last(), 3U);
}

TEST_F(NodeLimits, AFullDiskTakesALeadersFirstEntryFromAMessageWithCommands) {
  make({.hard_state = {.term = {1}}});
  log.room = 0;
  bring(2, 2, raft::Append{at(1, 1), {}, {noop(2, 2), entry(2, 3)}});
  EXPECT_EQ(last(), 2U);
}

TEST_F(NodeLimits, WaitingRequestsKeepOutNoChangeOfMembersAndNoTransfer) {
  options.requests_max = 1;
  make();
  lead();
  query("a");
  const Instant deadline = loop.now() + Duration::seconds(1);
  node->reconfigure({1}, raft::with_learner(false), deadline, [](const Reply&) {});
  loop.run();
  EXPECT_EQ(node->core().membership().members.size(), 4U);
  acknowledge(2);
  node->transfer(raft::NodeId{2}, deadline, [](const Reply&) {});
  loop.run();
  EXPECT_FALSE(sent<raft::TimeoutNow>().empty());
}

TEST_F(NodeLimits, ALeaderThatHandsOverCannotBeChosenToStay) {
  make();
  lead();
  const Instant deadline = loop.now() + Duration::seconds(1);
  const auto choose_self = [&](const std::string& who) {
    node->transfer(raft::NodeId{1}, deadline, [this, who](Reply reply) { note(who, std::move(reply)); }, true);
    loop.run();
    return answer_to(who).error.code;
  };
  node->transfer(raft::NodeId{2}, deadline, [](const Reply&) {});
  EXPECT_EQ(choose_self("in the same turn"), Code::busy);
  EXPECT_EQ(choose_self("later"), Code::busy);
  EXPECT_EQ(node->choice(), Node::Choice::none);
}

TEST_F(NodeLimits, ATransferToAMemberThatIsGoneStopsNoWrite) {
  make();
  lead();
  transport.gone = {2};
  node->transfer(raft::NodeId{2}, Instant::never(), [this](Reply reply) { note("transfer", std::move(reply)); });
  loop.run();
  EXPECT_EQ(answer_to("transfer").error.code, Code::timeout);
  EXPECT_FALSE(std::get<raft::Leader>(node->core().role()).handover);
}

TEST_F(NodeLimits, ASnapshotForAnotherMemberIsRetriedOnlyWhileThatOneAsks) {
  machine.syncs = true;
  machine.refuses_in_task = Error{Code::no_space, "the disk is full"};
  make({.voters = 1});
  for (int second = 0; second < 20; ++second) {
    node->replace_snapshot();
    loop.advance(Duration::seconds(1));
  }
  EXPECT_EQ(machine.snapshots_asked, 5) << "the pauses grow";
  EXPECT_TRUE(node->saver().unreplaced());
  loop.advance(Duration::seconds(300));
  EXPECT_EQ(machine.snapshots_asked, 5);
  EXPECT_FALSE(node->saver().unreplaced());
  node->replace_snapshot();
  loop.run();
  EXPECT_EQ(machine.snapshots_asked, 6);
}

}  // namespace
}  // namespace zraft::node::test
