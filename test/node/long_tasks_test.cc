// SPDX-License-Identifier: Apache-2.0
//
// A state machine that runs on the loop, except for its long tasks (zraft/node/large_state.h). A command or query is
// long if it is written in capitals.
#include <gtest/gtest.h>

#include "test/node/machine_runner_bench.h"

namespace zraft::node::test {
namespace {

class FakeFetch final : public Fetch {
 public:
  FakeFetch(std::uint64_t bytes, std::function<Result<>()> work) : bytes_(bytes), work_(std::move(work)) {}
  [[nodiscard]] std::uint64_t bytes() const override { return bytes_; }
  [[nodiscard]] std::size_t values() const override { return 1; }
  void announce() const override {}
  Result<> run() override { return work_(); }

 private:
  std::uint64_t bytes_;
  std::function<Result<>()> work_;
};

// A state machine whose state is the text of all commands. It records which calls run on the worker.
class MachineWithLongTasks final : public Machine, public LargeState {
 public:
  explicit MachineWithLongTasks(const Place& place) : place_(place) {}

  Result<> apply_into(const raft::Record& record, void* /*context*/, Outcome& /*outcome*/) override {
    note(record.payload());
    state_ += record.payload();
    return {};
  }
  [[nodiscard]] Result<Queried> query(BytesView query) const override {
    note(query);
    misses_ = query == "restless" || ((query == "cold" || query == "huge") && !has_fetched_);
    missed_bytes_ = query == "huge" ? 1 << 30 : 1'000;
    return Queried{state_};
  }
  void begin_trial(std::shared_ptr<Fetch> fetched) override { has_fetched_ = fetched != nullptr; }
  [[nodiscard]] std::shared_ptr<Fetch> end_trial() override {
    if (!misses_) return nullptr;
    return std::make_shared<FakeFetch>(missed_bytes_, [this]() -> Result<> {
      note("+");
      failure_ = read_error;
      return read_error ? std::unexpected(*read_error) : Result<>();
    });
  }
  [[nodiscard]] std::optional<Error> damage() const override { return failure_; }
  [[nodiscard]] Task take_chore() override {
    return std::exchange(has_chore, false) ? Task([this] { note("chore"); }) : nullptr;
  }
  [[nodiscard]] FrozenQuery freeze(BytesView query) override {
    if (query == "LIVE") return nullptr;
    return [this, query = Bytes(query), copy = state_]() -> Result<Queried> {
      note(query);
      return Queried{copy};
    };
  }
  [[nodiscard]] Result<> admit(raft::EntryType /*type*/, BytesView /*data*/, BytesView /*command*/) const override {
    return {};
  }
  Result<SnapshotTask> snapshot() override { return snapshot_of(state_); }
  Result<> restore(SnapshotReader& /*reader*/) override { return {}; }
  [[nodiscard]] bool may_block() const override { return false; }
  [[nodiscard]] Sessions sessions(ClusterTime /*now*/) const override { return {}; }
  [[nodiscard]] LargeState* large_state() override { return this; }
  [[nodiscard]] bool is_long(const raft::Record& record) const override { return is_long_command(record.payload()); }
  [[nodiscard]] bool is_long_command(BytesView command) const override { return command.front() <= 'Z'; }
  [[nodiscard]] bool is_long_expiry(SessionId /*session*/) const override { return false; }
  [[nodiscard]] bool is_long_query(BytesView query) const override { return is_long_command(query); }
  [[nodiscard]] SnapshotNeeds needs() const override {
    return {.snapshot_work = snapshot_work,
            .snapshot_after = snapshot_after,
            .stored_bytes = stored_bytes,
            .unsaved_percent = unsaved_percent};
  }

  mutable std::string on_worker;
  std::optional<std::uint64_t> snapshot_work;
  std::optional<std::uint64_t> snapshot_after;
  std::optional<std::uint64_t> stored_bytes;
  std::optional<Error> read_error;
  bool has_chore = false;
  std::uint64_t unsaved_percent = 0;

 private:
  void note(BytesView task) const {
    if (place_.is_away) on_worker += task;
  }

  const Place& place_;
  Bytes state_;
  std::optional<Error> failure_;
  bool has_fetched_ = false;
  mutable bool misses_ = false;
  mutable std::uint64_t missed_bytes_ = 0;
};

class LongTasks : public MachineRunnerBench {
 protected:
  LongTasks() { make_runner(); }
  void make_runner() {
    runner.emplace(MachineRunner::Seams{.loop = loop, .worker = worker, .snapshots = snapshots, .machine = large_},
                   static_cast<MachineRunner::Owner&>(*this), rules, raft::GroupId{}, raft::Index{}, raft::Index{});
  }
  void ask_until(const std::string& query, Instant deadline = Instant::never()) {
    const auto note = [this, query](const Result<Queried>& answer, raft::Index seen) {
      const std::string text = answer ? answer->result + "@" + std::to_string(seen.value) : "";
      answers.push_back(query + ": " + (answer ? text : std::string(name_of(answer.error().code))));
    };
    runner->queries().ask(query, note, deadline);
  }

  using Texts = std::vector<std::string>;
  std::shared_ptr<MachineWithLongTasks> large_ = std::make_shared<MachineWithLongTasks>(place);
};

TEST_F(LongTasks, ALongCommandRunsOnTheWorkerAndInItsTurn) {
  feed("abC");
  ask_until("q");
  EXPECT_EQ(runner->applied().value, 2U);
  EXPECT_TRUE(answers.empty());
  loop.run();
  feed("d");
  EXPECT_EQ(large_->on_worker, "C");
  EXPECT_EQ(answers, Texts{"q: abC@3"});
}

TEST_F(LongTasks, ASnapshotIsDueByItsWorkAndNotByTheSizeOfItsSharedParts) {
  rules.entries = 2;
  entry_bytes = std::size_t{4} << 20;
  snapshots.size = std::size_t{1} << 30;
  large_->snapshot_work = std::size_t{24} << 20;
  make_runner();
  for (int i = 0; i < 9; ++i) feed_and_run("x");
  EXPECT_EQ(saved, (Indices{4, 8}));
}

TEST_F(LongTasks, CommandsAndShortQueriesPassLongQueries) {
  feed("a");
  ask_until("P");
  ask_until("Q");
  feed("b");
  ask_until("r");
  EXPECT_EQ(answers, Texts{"r: ab@2"});
  loop.run();
  EXPECT_EQ(answers, (Texts{"r: ab@2", "P: a@1", "Q: ab@2"}));
  EXPECT_EQ(large_->on_worker, "PQ");
  EXPECT_EQ(worker.most_at_once, 1);
}

TEST_F(LongTasks, CommandsAndOtherQueriesPassAQueryThatWaitsForTheDisk) {
  for (int i = 0; i < 10; ++i) ask_until("cold");
  feed("a");
  ask_until("q");
  EXPECT_EQ(answers, Texts{"q: a@1"});
  EXPECT_EQ(runner->queries().size(), 10U);
  loop.run();
  EXPECT_EQ(std::ranges::count(answers, "cold: a@1"), 10);
  EXPECT_EQ(large_->on_worker, std::string(10, '+'));
  EXPECT_EQ(worker.jobs, 3) << "those that wait share a job";
}

TEST_F(LongTasks, AQueryThatNeedsMuchOrKeepsMissingValuesIsLong) {
  ask_until("huge");
  loop.run();
  ask_until("restless");
  loop.run();
  EXPECT_EQ(answers, (Texts{"huge: @0", "restless: @0"}));
  EXPECT_EQ(large_->on_worker, "huge++restless");
}

TEST_F(LongTasks, AFailedReadStopsTheMemberAndEndsAllQueries) {
  large_->read_error = Error{Code::io, "damaged"};
  for (int i = 0; i < 3; ++i) ask_until("cold");
  loop.run();
  ASSERT_EQ(broken.size(), 1U);
  EXPECT_EQ(broken[0].code, Code::io);
  EXPECT_EQ(answers, Texts(3, "cold: stopped"));
}

TEST_F(LongTasks, FilesAreClosedOnTheWorker) {
  large_->has_chore = true;
  feed_and_run("a");
  EXPECT_EQ(large_->on_worker, "chore");
}

TEST_F(LongTasks, ASnapshotIsDueWhenItFreesMemoryOrDisk) {
  constexpr std::uint64_t large = std::uint64_t{100} << 20;
  rules.bytes = large;
  large_->snapshot_after = 3 * entry_bytes;
  large_->stored_bytes = snapshots.size = large;
  make_runner();
  for (int i = 0; i < 4; ++i) feed_and_run("x");
  EXPECT_EQ(saved, Indices{3});
  large_->snapshot_after.reset();
  large_->stored_bytes = large / 4 * 3;
  feed_and_run("x");
  EXPECT_EQ(saved, Indices{3});
  large_->stored_bytes = large / 2;
  for (int i = 0; i < 4; ++i) feed_and_run("x");
  EXPECT_EQ(saved, (Indices{3, 6})) << "once, although this snapshot is no smaller";
}

TEST_F(LongTasks, WritesOutrunOnlyASnapshotThatNobodyHasAskedFor) {
  rules.bytes = 3 * entry_bytes;
  snapshots.is_prompt = false;
  make_runner();
  for (int i = 0; i < 3; ++i) feed_and_run("x");
  ASSERT_TRUE(runner->saver().is_saving());
  EXPECT_FALSE(runner->saver().is_outrun());
  large_->unsaved_percent = 100;
  feed_and_run("x");
  EXPECT_TRUE(runner->saver().is_outrun());
  save_now("operator");
  snapshots.finish_save();
  loop.run();
  feed_and_run("x");
  ASSERT_TRUE(runner->saver().is_saving());
  EXPECT_FALSE(runner->saver().is_outrun());
}

TEST_F(LongTasks, WritesKeepThePaceOfTheLastSnapshot) {
  rules.bytes = 3 * entry_bytes;
  snapshots.is_prompt = false;
  make_runner();
  for (int i = 0; i < 3; ++i) feed_and_run("x");
  loop.advance(Duration::seconds(1));
  snapshots.finish_save();
  loop.run();
  for (int i = 0; i < 3; ++i) feed_and_run("x");
  ASSERT_TRUE(runner->saver().is_saving());
  const auto pause_at = [this](std::uint64_t percent) {
    large_->unsaved_percent = percent;
    feed_and_run("x");
    int milliseconds = 0;
    for (; runner->saver().is_ahead_of_snapshot(); ++milliseconds) loop.advance(Duration::milliseconds(1));
    return milliseconds;
  };
  EXPECT_EQ(pause_at(10), 0);
  EXPECT_EQ(pause_at(20), 100);
  EXPECT_EQ(pause_at(25), 100);
  EXPECT_EQ(pause_at(90), 250) << "small writes wait too";
  EXPECT_EQ(pause_at(90), 0) << "an entry that adds nothing, such as a keep-alive, begins no new pause";
  EXPECT_EQ(pause_at(100), 0) << "the node refuses only those that add data";
}

TEST_F(LongTasks, CommandsWaitForALongQueryWithoutACopy) {
  ask_until("LIVE");
  feed("a");
  EXPECT_EQ(runner->applied().value, 0U);
  loop.run();
  EXPECT_EQ(answers, Texts{"LIVE: @0"});
  EXPECT_EQ(large_->on_worker, "LIVE");
  EXPECT_EQ(runner->applied().value, 1U);
}

TEST_F(LongTasks, ALongQueryDoesNotBeginAfterItsDeadline) {
  ask_until("P", loop.now());
  loop.run();
  EXPECT_EQ(answers, Texts{"P: timeout"});
  EXPECT_EQ(large_->on_worker, "");
}

TEST_F(LongTasks, AStopAnswersEachOfThemOnce) {
  ask_until("P");
  ask_until("Q");
  runner->stop("over");
  loop.run();
  EXPECT_EQ(answers, (Texts{"P: stopped", "Q: stopped"}));
}

}  // namespace
}  // namespace zraft::node::test
