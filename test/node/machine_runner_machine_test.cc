// SPDX-License-Identifier: Apache-2.0
//
// A runner and its state machine: installing a snapshot of another member, failures, and machines that may block and
// run off the loop.
#include <gtest/gtest.h>

#include <functional>

#include "test/node/machine_runner_bench.h"

namespace zraft::node::test {
namespace {

// --- slow machines ---

class SlowMachine : public AnyMachineRunner {};
INSTANTIATE_TEST_SUITE_P(Machines, SlowMachine, ::testing::Bool(), name_of_kind);

TEST_P(SlowMachine, ReportsLargeOutcomesBeforeItMakesMore) {
  make();
  const std::string large(3'000'000, 'x');
  runner->feed({entry(1, 1, large), entry(1, 2, large), entry(1, 3, large)});
  loop.run();
  EXPECT_EQ(applied_to, (Indices{2, 3}));
}

// The loop must send heartbeats, and a query must not wait for all commands.
TEST_P(SlowMachine, W40_LetsOtherWorkRunBetweenItsCommands) {
  machine.on_apply = [this] { loop.pause(Duration::milliseconds(1)); };
  make();
  feed(std::string(300, 'x'));
  ask("q");
  Instant before = loop.now();
  Duration longest;
  std::size_t steps = 0;
  while (results.size() < 300 && ++steps < 1'000) {
    loop.advance({});
    longest = std::max(longest, loop.now() - before);
    before = loop.now();
  }
  EXPECT_EQ(results.size(), 300U);
  ASSERT_EQ(answers.size(), 1U);
  EXPECT_LT(answers[0].size(), 200U) << "it was answered before the last command";
  if (!machine.blocks) {
    EXPECT_LE(longest, Duration::milliseconds(10));
  }
  EXPECT_EQ(runner->applied(), raft::Index{300});
}

// --- installing ---

class MachineRunnerInstall : public AnyMachineRunner {};
INSTANTIATE_TEST_SUITE_P(Machines, MachineRunnerInstall, ::testing::Bool(), name_of_kind);

TEST_P(MachineRunnerInstall, P65_EntriesThatArriveDuringItAreAppliedOnceAfterIt) {
  snapshots.is_prompt = false;
  make();
  feed_and_run("ab");
  install(5, "ABCDE");
  EXPECT_TRUE(runner->is_installing());
  feed_and_run("cdef");
  feed_and_run("g");
  EXPECT_EQ(machine.all, "ab");
  snapshots.finish_read();
  loop.run();
  EXPECT_EQ(machine.all, "ABCDEfg");
  EXPECT_EQ(runner->applied(), raft::Index{7});
  EXPECT_EQ(restored, Indices{5});
  EXPECT_EQ(results, (std::vector<std::string>{"a=1", "b=2", "f=3", "g=4"}));
  EXPECT_TRUE(saved.empty());
  EXPECT_FALSE(runner->is_installing());
}

TEST_P(MachineRunnerInstall, P60_OfAnOldSnapshotChangesNothing) {
  make();
  feed_and_run("abcde");
  for (const std::uint64_t index : {4U, 5U}) install(index, "other");
  loop.run();
  EXPECT_EQ(machine.all, "abcde");
  EXPECT_TRUE(restored.empty());
  EXPECT_EQ(saved, (Indices{4, 5})) << "they count like its own snapshots";
  save_now("me");
  loop.run();
  EXPECT_EQ(told, std::vector<std::string>{"me: 5"});
  EXPECT_EQ(machine.snapshots_asked, 0);
}

TEST_P(MachineRunnerInstall, P59_OfTwoSnapshotsHappensInOrder) {
  snapshots.is_prompt = false;
  make();
  install(5, "ABCDE");
  install(8, "ABCDEFGH");
  install(7, "ABCDEFG");
  ASSERT_EQ(snapshots.reads.size(), 1U);
  snapshots.finish_read();
  loop.run();
  EXPECT_EQ(restored, Indices{5});
  EXPECT_TRUE(runner->is_installing());
  snapshots.finish_read();
  loop.run();
  EXPECT_EQ(restored, (Indices{5, 8}));
  EXPECT_EQ(machine.all, "ABCDEFGH");
  EXPECT_TRUE(snapshots.reads.empty());
}

TEST_P(MachineRunnerInstall, P59_ASnapshotThatIsWrittenDuringItIsOlder) {
  snapshots.is_prompt = false;
  make();
  feed_and_run("ab");
  save_now("me");
  loop.run();
  install(5, "ABCDE");
  snapshots.finish_read();
  loop.run();
  snapshots.finish_save();
  loop.run();
  EXPECT_EQ(stored(2), "ab") << "the state at that index, although the machine now has another one";
  EXPECT_EQ(machine.all, "ABCDE");
  save_now("you");
  loop.run();
  EXPECT_EQ(told, (std::vector<std::string>{"me: 2", "you: 5"}));
}

TEST_P(MachineRunnerInstall, QueriesWaitForIt) {
  snapshots.is_prompt = false;
  make();
  install(5, "ABCDE");
  ask("q");
  loop.run();
  EXPECT_TRUE(answers.empty());
  EXPECT_EQ(runner->queries().size(), 1U);
  snapshots.finish_read();
  loop.run();
  EXPECT_EQ(answers, std::vector<std::string>{"q: ABCDE"});
  EXPECT_EQ(runner->queries().size(), 0U);
}

TEST_P(MachineRunnerInstall, AFailureIsFinalAndReported) {
  snapshots.is_prompt = false;
  make();
  install(5, "ABCDE");
  ask("q");
  feed_and_run("abcdefg");
  snapshots.finish_read(fail(Code::corrupt, "a chunk is damaged"));
  loop.run();
  ASSERT_EQ(broken.size(), 1U);
  EXPECT_EQ(broken[0], (Error{Code::corrupt, "cannot install the snapshot up to index 5: a chunk is damaged"}));
  EXPECT_EQ(answers, std::vector<std::string>{"q: " + broken[0].text});
  EXPECT_TRUE(results.empty());
  EXPECT_TRUE(restored.empty());
}

TEST_P(MachineRunnerInstall, IsRetriedWhenTheHostIsOutOfFileDescriptors) {
  snapshots.is_prompt = false;
  make();
  install(5, "ABCDE");
  snapshots.finish_read(fail(Code::busy, "too many open files"));
  loop.run();
  EXPECT_TRUE(broken.empty());
  loop.advance(Duration::seconds(1));
  snapshots.finish_read();
  loop.run();
  EXPECT_EQ(restored.size(), 1U);
}

TEST_P(MachineRunnerInstall, W29_AnExceptionInRestoreIsFinal) {
  machine.throws_in_restore = true;
  make();
  install(5, "ABCDE");
  loop.run();
  ASSERT_EQ(broken.size(), 1U);
  EXPECT_NE(broken[0].text.find("up to index 5: the state machine threw: told to in restore()"),
            std::string::npos)
      << broken[0].text;
}

TEST_P(MachineRunnerInstall, P87_CallsNoCallbackAfterTheRunnerIsDestroyed) {
  snapshots.is_prompt = false;
  make();
  install(5, "ABCDE");
  runner.reset();
  kept_machine.reset();
  snapshots.finish_read();
  loop.run();
  EXPECT_EQ(journal, (Journal{"read 5", "restore ABCDE", "the machine is gone"}));
  EXPECT_TRUE(restored.empty());
}

// --- a machine that fails ---

TEST_P(MachineRunnerInstall, AFailedDiskOfTheStateMachineIsFinalAndReported) {
  make();
  feed("ab");
  feed_one("fail");
  feed("c");
  loop.run();
  EXPECT_EQ(machine.all, "ab");
  EXPECT_EQ(results, (std::vector<std::string>{"a=1", "b=2"}));
  EXPECT_EQ(broken, std::vector<Error>({{Code::no_space, "at index 3 its disk is full"}}));
  feed("d");
  ask("q");
  loop.run();
  EXPECT_EQ(machine.all, "ab");
  EXPECT_EQ(answers, std::vector<std::string>{"q: at index 3 its disk is full"});
}

// --- a machine that may block ---
// FakeMachine checks in all tests that it is called off the loop.

class BlockingMachineRunner : public MachineRunnerBench {
 protected:
  BlockingMachineRunner() { machine.blocks = true; }
};

TEST_F(BlockingMachineRunner, CallsTheStateMachineInOrderAndNeverTwiceAtATime) {
  rules.entries = 4;
  make();
  feed("ab");
  ask("1");
  ask("2");
  feed("cd");
  ask("3");
  EXPECT_TRUE(journal.empty()) << "no call on the loop";
  loop.run();
  feed_and_run("efg");
  EXPECT_EQ(worker.most_at_once, 1);
  EXPECT_EQ(results, (std::vector<std::string>{"a=1", "b=2", "c=3", "d=4", "e=5", "f=6", "g=7"}));
  ASSERT_EQ(answers.size(), 3U);
  EXPECT_EQ(answers[0].substr(0, 3), "1: ") << answers[0];
  EXPECT_EQ(answers[1].substr(0, 3), "2: ") << answers[1];
  EXPECT_EQ(answers[2].substr(0, 3), "3: ") << answers[2];
  EXPECT_EQ(stored(4), "abcd");
}

TEST_F(BlockingMachineRunner, EndsABatchWhereASnapshotIsDue) {
  rules.entries = 3;
  make();
  worker.inner.hold();
  feed("abcdefg");
  worker.inner.release();
  loop.run();
  ASSERT_FALSE(applied_to.empty());
  EXPECT_EQ(applied_to[0], 3U);
  EXPECT_EQ(applied_to.back(), 7U);
}

TEST_F(BlockingMachineRunner, DoesNotSplitBatchesWhileASnapshotIsWritten) {
  rules.bytes = 10;
  snapshots.is_prompt = false;
  make();
  feed_and_run("a");
  ASSERT_TRUE(runner->saver().is_saving());
  applied_to.clear();
  feed_and_run(std::string(1000, 'x'));
  EXPECT_EQ(applied_to, Indices{1001});
}

TEST_F(BlockingMachineRunner, AlternatesBetweenCommandsAndQueries) {
  make();
  // Each answer triggers the next query, without end.
  int asked = 0;
  std::function<void()> ask_again = [&] {
    if (++asked < 100) runner->queries().ask("q", [&](const Result<Queried>&, raft::Index) { ask_again(); });
  };
  ask_again();
  feed(std::string(3000, 'x'));
  while (results.size() < 3000 && loop.step()) {
  }
  EXPECT_EQ(results.size(), 3000U);
  EXPECT_GT(asked, 2);
  EXPECT_LT(asked, 10);
}

// 1. A batch up to index 6 is being applied.
// 2. A snapshot up to 5 arrives.
// 3. The batch completes. Installing the snapshot would set the machine back.
TEST_F(BlockingMachineRunner, DropsQueriesThatNobodyWaitsForAndAppliesBetweenSlowOnes) {
  make();
  int runs = 0;
  machine.on_query = [&] { ++runs, loop.pause(Duration::seconds(10)); };
  const auto is_abandoned = std::make_shared<std::atomic<bool>>(false);
  const auto note = [this](const Result<Queried>& answer, raft::Index) {
    answers.emplace_back(answer ? answer->result : name_of(answer.error().code));
  };
  worker.inner.hold();
  feed("a");
  runner->queries().ask("first", note);
  runner->queries().ask("too late", note, loop.now() + Duration::seconds(5));
  runner->queries().ask("abandoned", note, Instant::never(), is_abandoned);
  runner->queries().ask("last", note);
  feed("b");
  *is_abandoned = true;
  worker.inner.release();
  loop.advance(Duration::seconds(1));
  EXPECT_EQ(answers, (Journal{"a", "timeout", "timeout", "ab"}));
  EXPECT_EQ(runs, 2);
}

TEST_F(BlockingMachineRunner, P60_DoesNotInstallASnapshotThatABatchHasOvertaken) {
  make();
  feed("abcdef");
  install(5, "other");
  EXPECT_TRUE(restored.empty());
  loop.run();
  EXPECT_EQ(machine.all, "abcdef");
  EXPECT_TRUE(restored.empty());
  EXPECT_EQ(saved, Indices{5});
  EXPECT_FALSE(runner->is_installing());
}

TEST_F(BlockingMachineRunner, RestoresOnlyAfterTheRunningBatch) {
  make();
  feed("abc");
  install(5, "ABCDE");
  EXPECT_EQ(journal, Journal{});
  loop.run();
  EXPECT_EQ(journal, (Journal{"apply a at 1", "apply b at 2", "apply c at 3", "read 5", "restore ABCDE"}));
  EXPECT_EQ(applied_to, Indices{3});
}

TEST_F(BlockingMachineRunner, P87_AfterAStopWaitingCallersAreInformedOnce) {
  make();
  ask("running");
  ask("waiting");
  feed("ab");
  loop.step();  // the task has run, but its result is not processed yet
  runner->stop("enough");
  EXPECT_EQ(answers, (std::vector<std::string>{"running: enough", "waiting: enough"}));
  loop.run();
  EXPECT_EQ(answers.size(), 2U);
  EXPECT_TRUE(results.empty());
  EXPECT_EQ(machine.all, "");
}

TEST_F(BlockingMachineRunner, P87_ARunningJobKeepsTheStateMachineAfterTheDestruction) {
  make();
  worker.inner.hold();
  feed("ab");
  ask("q");
  runner.reset();
  kept_machine.reset();
  EXPECT_TRUE(journal.empty());
  worker.inner.release();
  loop.run();
  EXPECT_EQ(journal, (Journal{"apply a at 1", "apply b at 2", "the machine is gone"}));
  EXPECT_TRUE(results.empty());
  EXPECT_TRUE(answers.empty());
}

}  // namespace
}  // namespace zraft::node::test
