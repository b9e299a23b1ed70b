// SPDX-License-Identifier: Apache-2.0
//
// Runs a whole cluster with one class of faults. The fault must occur, and no law may be broken.
#include <gtest/gtest.h>

#include "sim/cluster.h"

namespace zraft::sim {
namespace {

constexpr Duration often = Duration::milliseconds(100);

struct Fault {
  const char* name;
  const char* counted_as;
  void (*begin)(Scenario&);
};

void PrintTo(const Fault& fault, std::ostream* out) { *out << fault.name; }

class Faults : public testing::TestWithParam<Fault> {};

TEST_P(Faults, OccurAndViolateNoLaw) {
  Scenario scenario = draw_scenario(2);
  scenario.members = 3;
  scenario.host.shards = 1;
  scenario.has_uneven_shards = false;
  scenario.faults = {};
  scenario.network = {};
  scenario.host.disk = {};
  scenario.safety_phase = Duration::seconds(3);
  GetParam().begin(scenario);
  RunResult result = Cluster(scenario, {}).run();
  EXPECT_EQ(result.broken, std::vector<std::string>{});
  EXPECT_GT(result.counts[GetParam().counted_as], 0U);
  EXPECT_GT(result.counts["operations done"], 100U);
}

INSTANTIATE_TEST_SUITE_P(
    Sim, Faults,
    testing::Values(Fault{"OldFrames", "forged: an old frame", [](Scenario& s) { s.faults.forgery_every = often; }},
                    Fault{"FramesOfAnotherHostsMember", "forged: of another host's member",
                          [](Scenario& s) { s.faults.forgery_every = often; }},
                    Fault{"FramesOfAnUnknownMember", "forged: of an unknown member",
                          [](Scenario& s) { s.faults.forgery_every = often; }},
                    Fault{"FramesOfAnImpossibleTerm", "forged: of an impossible term",
                          [](Scenario& s) { s.faults.forgery_every = often; }},
                    Fault{"HungLogs", "hung logs",
                          [](Scenario& s) {
                            s.faults.hung_log_every = often * 5;
                            s.faults.hang_max = Duration::seconds(1);
                          }},
                    Fault{"HungMachines", "hung machines",
                          [](Scenario& s) {
                            s.store.has_blocking_machines = true;
                            s.faults.hung_machine_every = often * 5;
                            s.faults.hang_max = Duration::seconds(1);
                          }},
                    Fault{"SlowMachines", "slow machines",
                          [](Scenario& s) {
                            s.store.has_blocking_machines = true;
                            s.faults.slow_machine_every = s.faults.slow_machine_length = often * 5;
                            s.faults.slow_command_max = often;
                          }},
                    Fault{"Handovers", "handovers before a stop",
                          [](Scenario& s) {
                            s.faults.hand_over_every = often * 5;
                            s.faults.restart_after = often;
                          }},
                    Fault{"DeadMinority", "hosts that stay dead", [](Scenario& s) { s.faults.deaths = 1; }},
                    Fault{"DifferentTimers", "partitions: isolate the leader",
                          [](Scenario& s) {
                            s.host.election_timeout_max = s.host.host.election_timeout * 4;
                            s.host.host.lease_reads = true;
                            s.client.reads = {net::Consistency::lease};
                            s.client.think_mean = often;
                            s.revisions = {};
                            s.faults.crash_every = s.faults.partition_every = often * 30;
                            s.faults.restart_after = often;
                            s.faults.partition_length = often * 30;
                            s.faults.shapes = {Shape::isolate_leader};
                            s.safety_phase = Duration::seconds(90);
                          }},
                    Fault{"SwappedAddresses", "swapped addresses",
                          [](Scenario& s) {
                            s.revisions = {};
                            s.creation_at.reset();
                            s.faults.swap_every = often * 10;
                            s.faults.stale_names_length = Duration::seconds(60);
                            s.faults.restart_after = often;
                          }},
                    Fault{"FlippedBits", "flipped bits", [](Scenario& s) { s.faults.flipped_bit_every = often; }},
                    Fault{"DamagedDisks", "damaged disks replaced",
                          [](Scenario& s) {
                            s.host.host.snapshots.entries = 50;
                            s.faults.flipped_bit_every = often;
                            s.faults.restart_after = often;
                          }},
                    Fault{"SwappedData", "starts with the data of another host",
                          [](Scenario& s) {
                            s.revisions = {};
                            s.faults.crash_every = often * 3;
                            s.faults.all_down_ppm = 1'000'000;
                            s.faults.restart_after = often;
                            s.safety_phase = Duration::seconds(90);
                          }},
                    Fault{"NoDescriptors", "hosts out of descriptors",
                          [](Scenario& s) {
                            s.faults.no_descriptors_every = often * 5;
                            s.faults.no_descriptors_length = Duration::milliseconds(300);
                          }}),
    [](const auto& fault) { return std::string(fault.param.name); });

// The leader of three voters is paused. Its successor removes it, and steps down. Then a disk is to be lost.
TEST(Churn, TakesNoDiskOfTwoVotersBecauseAFormerLeaderKnowsThree) {
  EXPECT_EQ(Cluster(draw_membership_scenario(25'007'977), {}).run().broken, std::vector<std::string>{});
}

// The leader hands over 61 ms after its disk has got space again, and 350 ms before its log tries to use it.
TEST(Calm, BeginsWhenTheLogsKnowThatTheirDisksAreNoLongerFull) {
  EXPECT_EQ(Cluster(draw_session_scenario(29'017'077), {}).run().broken, std::vector<std::string>{});
}

// A write that began on a slow disk lasts for more than six seconds after the faults are healed.
TEST(Calm, BeginsWhenTheWritesOfASlowDiskHaveEnded) {
  EXPECT_EQ(Cluster(draw_scenario(62'000'772), {}).run().broken, std::vector<std::string>{});
}

}  // namespace
}  // namespace zraft::sim
