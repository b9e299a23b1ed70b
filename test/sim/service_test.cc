// SPDX-License-Identifier: Apache-2.0
//
// Service runs with fixed steps, as regression tests. Also tests that the Ledger detects violations of its invariants.
#include <gtest/gtest.h>

#include "sim/service_steps.h"

namespace zraft::sim {
namespace {

struct Sequence {
  const char* name;
  std::size_t members;
  std::vector<Step> steps;
  const char* counted_as;  // the name of a counter that proves that the steps have happened
};

void PrintTo(const Sequence& sequence, std::ostream* out) { *out << sequence.name; }

class Service : public testing::TestWithParam<Sequence> {};

// The seed chooses the timers, the hosts that the steps concern, and whether clients write between the steps.
TEST_P(Service, KeepsItsLaws) {
  std::uint64_t happened = 0;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    ServicePlan plan = draw_service_plan(seed);
    plan.cluster.members = GetParam().members;
    plan.cluster.has_blocking_machines = true;
    plan.cluster.has_old_program = true;
    plan.cluster.host.host.lease_reads = true;
    plan.cluster.host.election_timeout_max = plan.cluster.host.host.election_timeout * 4;
    plan.steps = GetParam().steps;
    RunResult result = run_service(plan, {});
    ASSERT_EQ(result.broken, std::vector<std::string>{}) << "seed " << seed;
    happened += result.counts[GetParam().counted_as];
  }
  EXPECT_GE(happened, 3U);
}

std::vector<Sequence> sequences() {
  using enum Step;
  return {{"HandoverPassesAReplayingMember", 3, {replay_slowly, hand_over, hand_over, hand_over}, "replay slowly"},
          {"PriorityPassesAHungMachine", 3, {hang_machine, prefer, prefer, prefer, cure}, "hang a machine"},
          {"LeaderWithAHungMachineGivesWay", 3, {hang_machine, cure, hang_machine}, "hang a machine"},
          {"OldProgramNeverVotes", 3, {replace, replace}, "old programs offered"},
          {"OverloadLeavesWritesTheirShare", 1, {overload}, "overload"},
          {"LargeWritesOnSlowLinksCauseNoElection", 3, {flood}, "flood"},
          {"AnswerWaitsForNoLaterWrite", 3, {burst}, "burst"},
          {"SessionBelongsToOneLife", 1, {create_again, create_again}, "create again"},
          {"LoneMemberStaysOnAPausedDisk", 1, {pause_needed_disk}, "pause a needed disk"},
          {"LeaseEndsWithTheShortestPromise",
           3,
           {transfer, cut_off, cure, transfer, cut_off, cure, transfer, cut_off},
           "cut off"},
          {"DeadVoterCountsForNoRemoval", 3, {kill, transfer, remove, transfer, remove}, "remove"},
          {"TwoVotersSurviveLostEntries", 2, {lose_entries, lose_entries}, "lose entries"},
          {"RepairEndsWithADeadVoter", 5, {kill, lose_entries, lose_entries}, "lose entries"}};
}

INSTANTIATE_TEST_SUITE_P(Sim, Service, testing::ValuesIn(sequences()),
                         [](const auto& sequence) { return std::string(sequence.param.name); });

TEST(ServiceSeeds, I53_GiveTheSameTraceEachTime) {
  const auto trace_of = [](std::uint64_t seed) { return run_service(draw_service_plan(seed), {}).trace_hash; };
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    EXPECT_EQ(trace_of(seed), trace_of(seed));
    EXPECT_NE(trace_of(seed), trace_of(seed + 1));
  }
}

// The leader is cut off, and a follower that has promised not to vote during the lease restarts with a shorter timeout.
TEST(ServiceSeeds, I22_PromiseOfALeaseSurvivesARestart) {
  EXPECT_EQ(run_service(draw_service_plan(2872), {}).broken, std::vector<std::string>{});
}

class LedgerLaws : public testing::Test {
 protected:
  LedgerLaws() { ledger_.begin_life(); }

  void apply(std::uint64_t index) { machine_->apply({.index = {index}, .time = {}, .data = command_}); }
  void end(Code code, const Bytes& answer = {}) {
    ledger_.on_outcome(write_, {.error = {code, "text"}, .data = answer}, Duration::seconds(1));
  }
  std::string broken_law() {
    const std::vector<std::string> broken = ledger_.take_broken();
    return broken.empty() ? "" : broken.front().substr(0, 3);
  }

  World world_{1};
  Fabric fabric_{world_, {}};
  SimHost::RaftCheckers checkers_;
  Ledger ledger_{world_, true};
  SimHost host_{world_, fabric_, checkers_, ledger_, world_.add_host("n1"), {}};
  std::unique_ptr<node::StateMachine> machine_ = *ledger_.backends_of(host_)[Ledger::backend].make({});
  std::uint64_t write_ = ledger_.add_write();
  Bytes command_ = std::to_string(write_);
};

TEST_F(LedgerLaws, I27_AllowOneEffectInEachLife) {
  apply(5);
  apply(5);
  ledger_.begin_life();
  apply(3);
  EXPECT_EQ(broken_law(), "");
  apply(4);
  EXPECT_EQ(broken_law(), "I27");
}

TEST_F(LedgerLaws, I28_AllowNoEffectAfterARefusal) {
  end(Code::busy);
  EXPECT_EQ(broken_law(), "");
  apply(5);
  EXPECT_EQ(broken_law(), "I28");
}

TEST_F(LedgerLaws, I72_DemandAnAnswerSoonAfterTheEffect) {
  apply(5);
  world_.run_until(world_.now() + Duration::seconds(2));
  end(Code::timeout_unknown_outcome);
  EXPECT_EQ(broken_law(), "I72");
}

TEST_F(LedgerLaws, I73_DemandAnEffectAndTheOwnAnswer) {
  end(Code::ok, command_);
  EXPECT_EQ(broken_law(), "I73");
  apply(5);
  end(Code::ok, "17");
  EXPECT_EQ(broken_law(), "I73");
  end(Code::ok, command_);
  EXPECT_EQ(broken_law(), "");
}

TEST(SlowWorker, TakesTimeWhileTheLoopGoesOn) {
  World world(1);
  const Process process = world.start(world.add_host("n1"), 0);
  SimLoop loop(world, process);
  SimWorker worker(world, process, {});
  const Instant began = loop.now();
  std::vector<std::int64_t> seen;
  const auto look = [&] { seen.push_back((loop.now() - began).to_milliseconds()); };
  const auto work = [&] {
    world.spend_on_worker(Duration::milliseconds(30));
    look();
  };
  worker.run(work, look);
  loop.wake_at(began + Duration::milliseconds(10), look);
  world.run_until(world.now() + Duration::seconds(1));
  EXPECT_EQ(seen, (std::vector<std::int64_t>{30, 10, 30}));
}

}  // namespace
}  // namespace zraft::sim
