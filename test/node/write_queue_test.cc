// SPDX-License-Identifier: Apache-2.0
//
// A leader limits how long its unapplied entries would take to apply. Tests that limit and the writes that wait for it.
#include "zraft/node/write_queue.h"

#include <gtest/gtest.h>

#include "test/node/bench.h"

namespace zraft::node::test {
namespace {

class QueuedWrites : public NodeBench {
 protected:
  void SetUp() override {
    make();
    lead();
    queue_ = std::make_unique<WriteQueue>(loop, *node);
  }
  // Reports a state machine so slow that the limit allows only five unapplied entries.
  void slow_down() { queue_->on_applied(1, unapplied_time_max / 5); }
  // Proposes one write for each letter.
  void write_each(std::string_view letters, Duration timeout = Duration::seconds(60), const Flow& flow = {}) {
    for (const char letter : letters) {
      queue_->propose(flow, raft::EntryType::command, {letter}, loop.now() + timeout,
                      [this, letter](Reply reply) { note({letter}, std::move(reply)); });
    }
    loop.run();
  }
  void write_all(const Bytes& letters, Duration timeout = Duration::seconds(60)) {
    Bytes packed;
    for (const char& letter : letters) Encoder(packed).bytes({&letter, 1});
    queue_->propose_all({}, raft::EntryType::command, {.commands = {piece_of(std::move(packed)), letters.size()}},
                        loop.now() + timeout, [this](Reply reply) { note("all", std::move(reply)); });
    loop.run();
  }
  // Proposes `count` large writes, each from a different caller.
  void write_large(std::size_t count) {
    for (; count > 0; --count) {
      queue_->propose({.caller = ++last_caller_}, raft::EntryType::command, Bytes(ByteWindow::bytes_min / 2, 'L'),
                      Instant::never(), [this](Reply reply) { note("large", std::move(reply)); });
    }
    loop.run();
  }
  void apply() {
    acknowledge(2);
    slow_down();
    loop.run();
  }
  // Lets `tenths` tenths of a second pass, in which the follower stays in contact but acknowledges no entry.
  void wait(int tenths) {
    for (; tenths > 0; --tenths) {
      loop.advance(Duration::milliseconds(100));
      confirm_round(2);
    }
  }
  // Returns a line for each reply, with the index of each result. An early reply begins with "from N: ".
  [[nodiscard]] std::string replies() const {
    std::string text;
    for (const auto& [who, reply] : told) {
      if (reply.early_from) text += "from " + std::to_string(*reply.early_from) + ": ";
      if (!reply.each) text += name_of(reply.error.code);
      for (const Settled& one : reply.each.value_or(std::vector<Settled>())) {
        text += std::to_string(one.index.value) + " ";
      }
      text += '\n';
    }
    return text;
  }

  const Allowance memory_{ByteWindow::bytes_min * 2};
  std::unique_ptr<WriteQueue> queue_;
  std::uint64_t last_caller_ = 100;
};

TEST_F(QueuedWrites, EnterTheLogAsFastAsTheMachineAppliesThem) {
  slow_down();
  write_each("abcdefghijkl");
  EXPECT_EQ(node->unapplied(), 5U);
  apply();
  write_each("m");
  EXPECT_EQ(node->unapplied(), 5U);
  apply();
  apply();
  EXPECT_EQ(machine.all, "abcdefghijklm");
  EXPECT_TRUE(queue_->is_empty());
}

TEST_F(QueuedWrites, DoNotWaitOnceTheMachineHasShownItsSpeed) {
  write_all(Bytes(1'000, 'x'));
  EXPECT_EQ(node->unapplied(), WriteQueue::allowance_first);
  queue_->on_applied(1'000, Duration::milliseconds(1));
  loop.run();
  write_all(Bytes(1'000, 'x'));
  EXPECT_EQ(node->unapplied(), 2'000U);
}

TEST_F(QueuedWrites, OfALightCallerPassTheBacklogOfAnother) {
  slow_down();
  write_all(Bytes(15, 'b'));
  write_each("cc");
  write_each("x", Duration::seconds(60), {.caller = 1});
  write_each("z", Duration::seconds(60), WriteQueue::after_all);
  for (int round = 0; round < 4; ++round) apply();
  EXPECT_EQ(machine.all, "bbbbbxbbbbbbbbbbccz");
}

TEST_F(QueuedWrites, OfALightCallerPassABacklogFromBeforeTheMachineWasSlow) {
  write_each(Bytes(500, 'b'));
  slow_down();
  slow_down();
  write_each("x", Duration::seconds(60), {.caller = 1});
  loop.advance(Duration::milliseconds(20));
  for (int round = 0; round < 3; ++round) apply();
  EXPECT_TRUE(is_answered("x"));
}

TEST_F(QueuedWrites, ThatAreLargeDoNotWaitForThousandsOfSmallOnesAtASlowMachine) {
  slow_down();
  slow_down();
  write_each(Bytes(100, 's'));
  write_large(1);
  apply();
  apply();
  EXPECT_TRUE(is_answered("large"));
}

TEST_F(QueuedWrites, ThatAreLargeFillOnlyAWindowOfTheLog) {
  write_large(10);
  EXPECT_EQ(node->unapplied(), 2U);
  write_each("x");
  EXPECT_EQ(node->unapplied(), 3U) << "a small one does not even wait for room";
  apply();
  EXPECT_EQ(node->unapplied(), 2U);
}

TEST_F(QueuedWrites, GetALargerWindowIfTheMajorityIsFarAway) {
  write_large(60);
  for (int round = 0; round < 5; ++round) {
    loop.advance(Duration::milliseconds(100));
    confirm_round(2);
    acknowledge(2);
    queue_->on_applied(10, Duration::milliseconds(1));
    loop.run();
  }
  EXPECT_GE(node->unapplied(), 8U);
}

TEST_F(QueuedWrites, GetNoLargerWindowIfOnlyTheirOwnBytesAreSlow) {
  write_large(60);
  for (int round = 0; round < 8; ++round) {
    loop.advance(Duration::milliseconds(1));
    confirm_round(2);
    loop.advance(Duration::milliseconds(100));
    acknowledge(2);
    queue_->on_applied(10, Duration::milliseconds(1));
    loop.run();
  }
  EXPECT_LE(node->unapplied(), 3U);
}

TEST_F(QueuedWrites, OfTheLongestBacklogAreRefusedWhenTheMemoryIsFull) {
  queue_ = std::make_unique<WriteQueue>(loop, *node, &memory_);
  slow_down();
  write_each("abcde");
  write_large(10);
  const auto code_of = [](const Told& one) { return one.reply.error.code; };
  EXPECT_EQ(std::ranges::count(told, Code::busy, code_of), 6);
  write_each("x");
  EXPECT_EQ(std::ranges::count(told, Code::busy, code_of), 7);
  EXPECT_LE(memory_.used(), memory_.size());
  apply();
  apply();
  EXPECT_EQ(answer_to("x").error, Error{});
  apply();
  EXPECT_EQ(memory_.used(), 0U);
}

TEST_F(QueuedWrites, ThatFollowAllOthersAreNotRefusedForTheirBacklog) {
  queue_ = std::make_unique<WriteQueue>(loop, *node, &memory_);
  slow_down();
  write_each("abcde");
  write_large(10);
  write_each("z", Duration::seconds(60), WriteQueue::after_all);
  write_large(10);
  for (int round = 0; round < 4; ++round) apply();
  EXPECT_EQ(answer_to("z").error, Error{});
}

TEST_F(QueuedWrites, FormLargerBatchesForASlowCommit) {
  queue_->on_applied(50, unapplied_time_max * 2);
  write_all(Bytes(1'000, 'x'));
  EXPECT_EQ(node->unapplied(), 100U);
}

TEST_F(QueuedWrites, AreRefusedBeforeTheirDeadlineAndNeverApplied) {
  slow_down();
  write_each("abcde");
  write_each("x", Duration::seconds(1));
  write_each("f");
  write_each("y", unapplied_time_max);
  EXPECT_EQ(answer_to("y").error.code, Code::busy);
  wait(7);
  EXPECT_EQ(answer_to("x").error.code, Code::busy);
  apply();
  apply();
  EXPECT_EQ(machine.all, "abcdef");
}

TEST_F(QueuedWrites, KeepTheirPlaceAfterTheirDeadlineIfTheyOutliveIt) {
  slow_down();
  write_each("abcde");
  write_each("x!", Duration::seconds(1));
  write_all("y!", Duration::milliseconds(1));
  write_each("f");
  wait(15);
  apply();
  apply();
  EXPECT_EQ(machine.all, "abcde!y!f");
}

TEST_F(QueuedWrites, DoNotWaitForEntriesThatCameAnotherWay) {
  slow_down();
  write_each("ab");
  for (int count = 0; count < 20; ++count) node->propose("-", Instant::never(), [](const Reply&) {});
  write_each("cdefg");
  EXPECT_EQ(node->unapplied(), 25U);
  apply();
  EXPECT_TRUE(queue_->is_empty());
}

TEST_F(QueuedWrites, NeedTimeForAllCommandsBeforeThemIfTheMachineStaysSlow) {
  queue_->on_applied(1, Duration::milliseconds(300));
  write_each("abcd");
  write_each("x", Duration::seconds(1));
  EXPECT_FALSE(queue_->is_empty()) << "one slow command says little";
  queue_->on_applied(1, Duration::milliseconds(300));
  wait(1);
  EXPECT_EQ(answer_to("x").error.code, Code::busy);
}

TEST_F(QueuedWrites, OfASlowMachineAreRefusedIfTheyFindRoomTooLate) {
  for (int count = 0; count < 2; ++count) queue_->on_applied(1, Duration::milliseconds(300));
  write_each("a");
  write_each("x", Duration::milliseconds(500));
  EXPECT_EQ(answer_to("x").error.code, Code::busy);
}

TEST_F(QueuedWrites, OfOneRequestGoInParts) {
  slow_down();
  write_all("abcdefg");
  apply();
  apply();
  EXPECT_EQ(replies(), "from 0: 3 4 5 6 7 \n3 4 5 6 7 8 9 \n");
  EXPECT_EQ(machine.all, "abcdefg");
}

TEST_F(QueuedWrites, OfOneRequestKeepTheirResultsIfTheRestIsTooLate) {
  slow_down();
  write_all("abcdefg", Duration::seconds(1));
  wait(7);
  apply();
  EXPECT_EQ(replies(), "3 4 5 6 7 0 0 \n");
}

TEST_F(QueuedWrites, OfOneRequestAreInDoubtIfAPartIs) {
  slow_down();
  write_all("abcdefg");
  bring(2, 3, raft::Heartbeat{});
  wait(5);
  EXPECT_EQ(replies(), "timeout_unknown_outcome\n");
}

TEST_F(QueuedWrites, ReachAnIdleMachineAlthoughItsLastCommandWasSlow) {
  acknowledge(2);
  queue_->on_applied(1, Duration::seconds(1));
  write_all("abcdefg", Duration::milliseconds(400));
  EXPECT_EQ(node->unapplied(), 4U);
}

TEST_F(QueuedWrites, AreRefusedWhenTheirMemberEnds) {
  slow_down();
  write_each("abcdef");
  queue_.reset();
  loop.run();
  EXPECT_EQ(answer_to("f").error.code, Code::busy);
}

TEST_F(QueuedWrites, GoToTheNextLeader) {
  slow_down();
  write_each("abcdef");
  bring(2, 3, raft::Heartbeat{});
  loop.advance(Duration::milliseconds(50));
  EXPECT_EQ(answer_to("f").error.code, Code::not_leader);
}

}  // namespace
}  // namespace zraft::node::test
