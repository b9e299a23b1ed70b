// SPDX-License-Identifier: Apache-2.0
//
// zraft::testing as a user calls it: correct state machines of each kind pass, and each common mistake is found.
#include "zraft/testing/simulation.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <stdexcept>

#include "zraft/zraft.h"

namespace zraft::testing {
namespace {

namespace fs = std::filesystem;

Bytes contents_of(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

void store(const fs::path& path, BytesView bytes) {
  fs::create_directories(path.parent_path());
  std::ofstream(path, std::ios::binary) << bytes;
}

// A sum, and the number of commands. The result of a command shows only the sum.
struct Tally {
  std::int64_t sum = 0;
  std::int64_t count = 0;

  Applied add(const Command& command) {
    ++count;
    return {std::to_string(sum += std::stoi(std::string(command.data)))};
  }
  [[nodiscard]] Queried shown() const { return {std::to_string(sum) + " of " + std::to_string(count)}; }
  [[nodiscard]] Bytes encoded() const {
    Bytes bytes;
    Encoder out(bytes);
    out.i64(sum), out.i64(count);
    return bytes;
  }
  static Tally decoded(Decoder& in) { return {in.i64(), in.i64()}; }
};

class WithoutSnapshots : public StateMachine {
 public:
  Applied apply(const Command& command) override { return tally_.add(command); }
  [[nodiscard]] Result<Queried> query(BytesView /*query*/) const override { return tally_.shown(); }

 protected:
  Tally tally_;
};

class InMemory : public WithoutSnapshots {
 public:
  Result<SnapshotTask> snapshot() override { return snapshot_of(tally_.encoded()); }
  Result<> restore(SnapshotReader& reader) override {
    const Result<Bytes> state = state_of(reader);
    if (!state) return fail(state);
    Decoder in(*state);
    tally_ = Tally::decoded(in);
    return {};
  }
};

// A StateMachine with its own storage.
class WithRecords : public WithoutSnapshots {
 public:
  explicit WithRecords(const MachinePlace& place) : path_(place.directory + "/state") {
    if (fs::exists(path_)) decode(contents_of(path_));
  }
  [[nodiscard]] bool is_on_disk() const override { return true; }
  [[nodiscard]] raft::Index durable() const override { return index_; }
  Result<> commit(raft::Index index, const std::vector<node::SessionRecord>& aside) override {
    index_ = index;
    for (const auto& [key, value] : aside) {
      records_.erase(key);
      if (value) records_[key] = *value;
    }
    store(path_, encoded(records_));
    return {};
  }
  Result<> load_session_records(const std::function<void(BytesView, BytesView)>& show) const override {
    for (const auto& [key, value] : records_) show(key, value);
    return {};
  }
  Result<SnapshotTask> snapshot() override { return snapshot_of(encoded(records_)); }
  Result<> restore(SnapshotReader& reader) override {
    const Result<Bytes> state = state_of(reader);
    if (!state) return fail(state);
    decode(*state);
    store(path_, *state);
    return {};
  }

 protected:
  [[nodiscard]] Bytes encoded(const std::map<Bytes, Bytes>& records) const {
    Bytes all = tally_.encoded();
    Encoder out(all);
    out.u64(index_.value);
    for (const auto& [key, value] : records) out.bytes(key), out.bytes(value);
    return all;
  }

 private:
  void decode(const Bytes& all) {
    Decoder in(all);
    tally_ = Tally::decoded(in);
    index_.value = in.u64();
    for (records_.clear(); in.left() > 0;) {
      const Bytes key(in.bytes());
      records_[key] = in.bytes();
    }
  }

  fs::path path_;
  raft::Index index_;
  std::map<Bytes, Bytes> records_;
};

// A DiskStateMachine whose snapshots have folders, and are written and read through real directories.
class OnDisk : public DiskStateMachine {
 public:
  Result<> open(const MachinePlace& place) override {
    path_ = place.directory + "/state";
    if (fs::exists(path_)) decode(contents_of(path_));
    return {};
  }
  Result<Bytes> bookmark() override { return bookmark_; }
  Applied apply(const Command& command) override { return tally_.add(command); }
  Applied expire(raft::Index /*index*/, SessionId /*session*/) override {
    tally_.count += 1'000;
    return {};
  }
  Result<> commit(BytesView bookmark) override {
    bookmark_ = bookmark;
    save();
    return {};
  }
  Result<> sync() override { return {}; }
  [[nodiscard]] Result<Queried> query(BytesView /*query*/) const override { return tally_.shown(); }
  Result<SnapshotTask> snapshot() override {
    return [tally = tally_.encoded(), bookmark = bookmark_](SnapshotWriter& writer) -> Result<> {
      const Result<std::string> directory = writer.directory();
      if (!directory) return fail(directory);
      store(*directory + "/data/of the/tally", tally);
      store(*directory + "/bookmark", bookmark);
      return {};
    };
  }
  Result<> restore(SnapshotReader& reader) override {
    const Result<std::string> directory = reader.directory();
    if (!directory) return fail(directory);
    decode(contents_of(*directory + "/data/of the/tally") + contents_of(*directory + "/bookmark"));
    save();
    return {};
  }

 protected:
  virtual void save() const { store(path_, tally_.encoded() + bookmark_); }

 private:
  void decode(const Bytes& all) {
    Decoder in(all);
    tally_ = Tally::decoded(in);
    bookmark_ = all.substr(all.size() - in.left());
  }

  fs::path path_;
  Tally tally_;
  Bytes bookmark_;
};

template <class Machine>
Simulation simulation_of(std::uint64_t seeds) {
  const auto make = [](const MachinePlace& place) {
    if constexpr (std::is_constructible_v<Machine, MachinePlace>) {
      return std::make_unique<Machine>(place);
    } else {
      return std::make_unique<Machine>();
    }
  };
  return {.factory = make,
          .command = [](Random& random) { return std::to_string(random.below(10)); },
          .queries = {"tally"},
          .seeds = seeds};
}

template <class Machine>
void expect_passes() {
  const Result<Counts> counts = simulate(simulation_of<Machine>(3));
  ASSERT_TRUE(counts) << counts.error().text;
  SCOPED_TRACE(describe(*counts));
  EXPECT_GT(counts->acknowledged, 800U);
  EXPECT_GT(counts->comparisons, counts->acknowledged);
  EXPECT_GT(counts->crashes, counts->power_failures);
  for (const std::uint64_t count : {counts->lost_commits, counts->power_failures, counts->partitions, counts->snapshots,
                                    counts->late_snapshots, counts->restores}) {
    EXPECT_GT(count, 0U);
  }
  EXPECT_GT(counts->new_members, 3U);
}

// Returns the text of the failure, which must contain `sign`.
std::string expect_fails(const Simulation& simulation, std::string_view sign) {
  const Result<Counts> counts = simulate(simulation);
  const std::string text = counts ? "it passes: " + describe(*counts) : counts.error().text;
  EXPECT_TRUE(text.starts_with("seed ") && text.contains(sign)) << text;
  return text;
}

template <class Machine>
std::string expect_found(std::string_view sign) {
  return expect_fails(simulation_of<Machine>(Simulation{}.seeds), sign);
}

TEST(Simulation, AMachineInMemoryPasses) { expect_passes<InMemory>(); }
TEST(Simulation, AMachineWithSessionRecordsPasses) { expect_passes<WithRecords>(); }
TEST(Simulation, ADiskMachineWithFoldersPasses) { expect_passes<OnDisk>(); }

TEST(Simulation, ADiskMachineThatLosesAllUnsyncedCommitsPasses) {
  struct Lazy : OnDisk {
    void save() const override {}
    Result<> sync() override { return OnDisk::save(), Result<>(); }
  };
  expect_passes<Lazy>();
}

TEST(Simulation, AMachineWithoutSnapshotsPassesAlsoWithOneMember) {
  Simulation simulation = simulation_of<WithoutSnapshots>(1);
  simulation.members = 1;
  simulation.commands = 100;
  const Result<Counts> counts = simulate(simulation);
  ASSERT_TRUE(counts) << counts.error().text;
  EXPECT_EQ(counts->snapshots + counts->restores, 0U);
  EXPECT_GT(counts->new_members, 0U);
}

TEST(Simulation, FindsThatLoadSessionRecordsIsLeftOut) {
  struct Wrong : WithRecords {
    using WithRecords::WithRecords;
    Result<> load_session_records(const std::function<void(BytesView, BytesView)>& /*show*/) const override {
      return {};
    }
  };
  expect_found<Wrong>("load_session_records()");
}

TEST(Simulation, FindsThatIsOnDiskIsLeftOut) {
  struct Wrong : WithRecords {
    using WithRecords::WithRecords;
    [[nodiscard]] bool is_on_disk() const override { return false; }
  };
  expect_found<Wrong>("is_on_disk()");
}

TEST(Simulation, FindsASnapshotWithoutTheSessionRecords) {
  struct Wrong : WithRecords {
    using WithRecords::WithRecords;
    Result<SnapshotTask> snapshot() override { return snapshot_of(encoded({})); }
  };
  expect_found<Wrong>("breaks its contract");
}

TEST(Simulation, FindsAMachineThatReadsTheClock) {
  struct Wrong : InMemory {
    Applied apply(const Command& command) override {
      Applied applied = InMemory::apply(command);
      tally_.count = std::chrono::steady_clock::now().time_since_epoch().count();
      return applied;
    }
  };
  expect_found<Wrong>("answers the query \"tally\"");
}

struct Forgetful : InMemory {
  Result<SnapshotTask> snapshot() override { return snapshot_of(Tally{.sum = tally_.sum}.encoded()); }
};

TEST(Simulation, FindsASnapshotThatForgetsAField) { expect_found<Forgetful>("was restored from a snapshot"); }

TEST(Simulation, FindsASnapshotTaskThatReadsTheLiveState) {
  struct Wrong : InMemory {
    Result<SnapshotTask> snapshot() override {
      return [this](SnapshotWriter& writer) { return snapshot_of(tally_.encoded())(writer); };
    }
  };
  expect_found<Wrong>("was restored from a snapshot");
}

TEST(Simulation, FindsEffectsThatAreStoredOutsideTheCommit) {
  struct Wrong : OnDisk {
    Applied apply(const Command& command) override {
      Applied applied = OnDisk::apply(command);
      save();
      return applied;
    }
  };
  expect_found<Wrong>("was created after a restart");
}

TEST(Simulation, FindsAContextThatLeadsToAnotherResult) {
  struct WithContext : InMemory {
    Applied apply(const Command& command) override {
      const auto* text = static_cast<const std::string*>(command.context);
      return InMemory::apply(
          {.index = command.index, .time = command.time, .data = text != nullptr ? BytesView(*text) : command.data});
    }
  };
  Simulation simulation = simulation_of<WithContext>(1);
  simulation.context = [](BytesView command) { return std::make_shared<std::string>(command); };
  EXPECT_TRUE(simulate(simulation));
  simulation.context = [](BytesView /*command*/) { return std::make_shared<std::string>("1"); };
  expect_fails(simulation, "but the reference has");
}

TEST(Simulation, LetsLeadersProposeForTheirTerm) {
  Simulation simulation = simulation_of<InMemory>(5);
  simulation.leader_command = simulation.command;
  simulation.context = [](BytesView command) { return std::make_shared<std::string>(command); };
  const Result<Counts> counts = simulate(simulation);
  ASSERT_TRUE(counts) << counts.error().text;
  EXPECT_GT(counts->in_term, 0U);
  EXPECT_GT(counts->after_term, 0U);
}

TEST(Simulation, ShowsWhereTwoLongAnswersDiffer) {
  struct Wrong : Forgetful {
    [[nodiscard]] Result<Queried> query(BytesView /*query*/) const override {
      return Queried{std::string(5'000, '-') + "count=" + std::to_string(tally_.count)};
    }
  };
  const std::string failure = expect_fails(simulation_of<Wrong>(5), "they differ from byte 500");
  EXPECT_TRUE(failure.contains("--count=")) << failure;
}

// A state machine whose current release has a new command, which the earlier release would parse as a number.
template <bool waits_for_upgrade>
struct Doubling : InMemory {
  Applied apply(const Command& command) override {
    const bool is_known = !waits_for_upgrade || command.program_version >= 2;
    if (is_known && command.data == "0") tally_.sum = tally_.sum % 1'000 * 2;
    return InMemory::apply(command);
  }
};

template <class Present>
Simulation update_to() {
  Simulation simulation = simulation_of<Present>(2);
  simulation.command = [](Random& random) { return std::to_string(random.below(5)); };
  simulation.program_version = 2;
  simulation.earlier = {
      .factory = [] { return std::make_unique<InMemory>(); }, .command = simulation.command, .program_version = 1};
  return simulation;
}

TEST(Simulation, AnUpdateThatWaitsForTheUpgradePasses) {
  Simulation simulation = update_to<Doubling<true>>();
  std::uint64_t later_commands = 0;
  simulation.command = [&later_commands](Random& /*random*/) { return ++later_commands, "0"; };
  const Result<Counts> counts = simulate(simulation);
  ASSERT_TRUE(counts) << counts.error().text;
  EXPECT_GE(counts->updates, 2U);
  EXPECT_GT(later_commands, 0U);
}

TEST(Simulation, FindsAnUpdateThatChangesAnOldCommand) {
  expect_fails(update_to<Doubling<false>>(), "It runs the earlier release");
}

TEST(Simulation, FindsAnUpdateThatCannotReadEarlierSnapshots) {
  struct Wrong : InMemory {
    Result<SnapshotTask> snapshot() override { return snapshot_of("new format" + tally_.encoded()); }
    Result<> restore(SnapshotReader& reader) override {
      const Bytes state = state_of(reader).value();
      if (!state.starts_with("new format")) return fail(Code::corrupt, "unknown format");
      Decoder in(BytesView(state).substr(10));
      tally_ = Tally::decoded(in);
      return {};
    }
  };
  EXPECT_TRUE(simulate(simulation_of<Wrong>(1)));
  expect_fails(update_to<Wrong>(), "restore");
}

TEST(Simulation, ASeedRepeatsItsFailureAndItsTrace) {
  Simulation simulation = simulation_of<Forgetful>(5);
  simulation.first_seed = 41;
  const std::string failure = expect_fails(simulation, "To repeat it, set first_seed = ");
  simulation.first_seed = std::stoull(failure.substr(std::string_view("seed ").size()));
  simulation.seeds = 1;
  std::vector<std::string> traces;
  simulation.trace = [&traces](std::string_view line) { traces.back().append(line).append("\n"); };
  while (traces.size() < 2) {
    traces.emplace_back();
    EXPECT_EQ(expect_fails(simulation, ""), failure);
  }
  EXPECT_TRUE(traces[0].contains("with the result"));
  EXPECT_TRUE(traces[0] == traces[1]);
}

TEST(Simulation, ExceptionsAndNullPointersAreFailuresOfTheSeed) {
  struct InApply : InMemory {
    Applied apply(const Command& /*command*/) override { throw std::runtime_error("in apply"); }
  };
  struct InRestore : OnDisk {
    Result<> restore(SnapshotReader& /*reader*/) override { throw std::runtime_error("in restore"); }
  };
  struct InSync : OnDisk {
    Result<> sync() override { throw std::runtime_error("in sync"); }
  };
  struct WithoutTask : InMemory {
    Result<SnapshotTask> snapshot() override { return SnapshotTask(); }
  };
  struct InQuery : InMemory {
    [[nodiscard]] Result<Queried> query(BytesView /*query*/) const override { throw std::runtime_error("in query"); }
  };
  expect_found<InApply>("threw: in apply");
  expect_found<InRestore>("threw: in restore");
  expect_found<InSync>("threw: in sync");
  expect_found<WithoutTask>("an empty task");
  expect_found<InQuery>("threw: in query");
  Simulation simulation = simulation_of<InMemory>(1);
  simulation.command = [](Random& /*random*/) -> Bytes { throw std::runtime_error("in command"); };
  expect_fails(simulation, "Simulation::command fails");
  simulation.factory = [] { return std::unique_ptr<StateMachine>(); };
  expect_fails(simulation, "null pointer");
  simulation.factory = {};
  expect_fails(simulation, "no factory");
}

TEST(Simulation, DoesNotPassIfItHasTestedNothing) {
  struct Refusing : InMemory {
    [[nodiscard]] Result<> admit(BytesView /*command*/) const override { return fail(Code::bad_request, "never"); }
  };
  Simulation simulation = simulation_of<Refusing>(1);
  simulation.commands = 10;
  expect_fails(simulation, "no command was acknowledged");
  simulation.queries = {};
  EXPECT_EQ(simulate(simulation).error().code, Code::bad_request);
  EXPECT_EQ(simulate(simulation_of<InMemory>(0)).error().code, Code::bad_request);
  EXPECT_EQ(simulate({}).error().code, Code::bad_request);
}

TEST(Simulation, RemovesItsDirectory) {
  Simulation simulation = simulation_of<OnDisk>(1);
  simulation.commands = 20;
  simulation.directory = ::testing::TempDir() + "zraft-simulation-XXXXXX";
  EXPECT_EQ(simulate(simulation).error().code, Code::io);
  ASSERT_NE(mkdtemp(simulation.directory.data()), nullptr);
  bool was_used = false;
  simulation.trace = [&](std::string_view /*line*/) { was_used = was_used || !fs::is_empty(simulation.directory); };
  EXPECT_TRUE(simulate(simulation));
  EXPECT_TRUE(was_used);
  EXPECT_TRUE(fs::is_empty(simulation.directory));
  fs::remove_all(simulation.directory);
}

}  // namespace
}  // namespace zraft::testing
