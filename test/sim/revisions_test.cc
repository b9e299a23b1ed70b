// SPDX-License-Identifier: Apache-2.0
//
// Whole clusters whose clients use revisions and leases, and the tests of their checkers: a member that applies another
// command than the one in its log must be found.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/cluster.h"
#include "sim/revision_messages.h"
#include "zraft/base/versions.h"

namespace zraft::sim {
namespace {

Scenario scenario_with_revisions(std::uint64_t seed) {
  Scenario scenario = draw_scenario(seed);
  scenario.members = 3;
  scenario.host.shards = 1;
  scenario.host.host.requests_per_link_max = host::Options{}.requests_per_link_max;
  scenario.has_uneven_shards = false;
  scenario.safety_phase = Duration::seconds(6);
  scenario.client.put_ppm = 400'000;
  scenario.clients = 4;
  scenario.has_readers = false;
  scenario.revisions = {.front_ends = 3, .clients = 0b1010, .front_end = {}};
  scenario.revisions.front_end.keys = scenario.client.keys;
  return scenario;
}

class Revisions : public testing::TestWithParam<std::uint64_t> {};

TEST_P(Revisions, KeepTheirLawsUnderFaults) {
  RunResult result = Cluster(scenario_with_revisions(GetParam()), {}).run();
  EXPECT_EQ(result.broken, std::vector<std::string>{});
  for (const char* what : {"revisions: reads", "revisions: changes reported", "leases granted", "leases renewed"}) {
    EXPECT_GT(result.counts[what], 0U) << what;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, Revisions, testing::Values(1, 4, 9));

TEST(Version5, IsUpgradedWhileFrontEndsRun) {
  Scenario scenario = scenario_with_revisions(1);
  scenario.faults = {};
  scenario.network = {};
  scenario.host.disk = {};  // no disk faults, because the operator does not retry
  scenario.client.is_counted = scenario.has_restored_groups = false;
  scenario.store.revisions = machines::Revisions::index;
  scenario.version = versions::v5;
  scenario.upgrade_at = Duration::milliseconds(500);
  RunResult result = Cluster(scenario, {}).run();
  EXPECT_EQ(result.broken, std::vector<std::string>{});
  EXPECT_EQ(result.counts["groups upgraded"], scenario.groups);
}

TEST(UsersOfEtcd, AreAllowedAndDeniedUnderFaults) {
  Scenario scenario = scenario_with_revisions(1);
  scenario.has_users = true;
  scenario.clients = 0;
  scenario.revisions = {};
  RunResult result = Cluster(scenario, {}).run();
  EXPECT_EQ(result.broken, std::vector<std::string>{});
  EXPECT_GT(result.counts["requests of users allowed"], 0U);
  EXPECT_GT(result.counts["requests of users denied"], 0U);
}

// The front ends are healthy, but their hosts are not. A renewal is late only as long as the group does not answer.
TEST(Leases, SurviveALeaderThatStallsOrChanges) {
  std::uint64_t renewals = 0;  // 15 to 90 for each seed
  for (const std::uint64_t seed : {1, 2, 3}) {
    Scenario scenario = scenario_with_revisions(seed);
    scenario.faults = {};
    scenario.network = {};
    scenario.host.disk = {};
    scenario.host.host.election_timeout = Duration::milliseconds(300);
    scenario.host.host.heartbeat_interval = Duration::milliseconds(50);
    scenario.faults.pause_every = scenario.faults.crash_every = scenario.faults.partition_every = Duration::seconds(2);
    scenario.faults.pause_max = scenario.faults.partition_length = Duration::seconds(3);
    scenario.faults.restart_after = Duration::milliseconds(500);
    scenario.faults.shapes = {Shape::isolate_leader};
    scenario.safety_phase = Duration::seconds(30);
    scenario.client.think_mean = Duration::milliseconds(300);  // few events, because their number limits a run
    FrontEndOptions& users = scenario.revisions.front_end;
    users.crash_ppm = users.pause_ppm = 0;
    users.lease = {.seconds_min = 6, .seconds_max = 10, .stop_ppm = 0};
    RunResult result = Cluster(scenario, {}).run();
    EXPECT_EQ(result.broken, std::vector<std::string>{}) << seed;
    EXPECT_GT(result.counts["leases renewed"], 10U) << seed;
    renewals += result.counts["leases renewed"];
    EXPECT_EQ(result.counts["leases lost"], 0U) << seed;
  }
  EXPECT_GT(renewals, 60U);
}

// What the first member applies instead of a command.
struct Distortion {
  const char* name;
  void (*change)(kv::RevisionCommand&);
  raft::Version version = versions::newest;
};

void PrintTo(const Distortion& distortion, std::ostream* out) { *out << distortion.name; }

template <class Command, class Change>
void change_if(kv::RevisionCommand& command, Change change) {
  if (auto* found = std::get_if<Command>(&command)) change(*found);
}

class DifferentMember : public testing::TestWithParam<Distortion> {};

TEST_P(DifferentMember, IsFound) {
  Scenario scenario = scenario_with_revisions(2);
  scenario.faults = {};
  scenario.network = {};
  scenario.host.disk = {};
  scenario.version = GetParam().version;
  if (scenario.version != versions::newest) scenario.host.host.version = scenario.version;  // no upgrade
  scenario.revisions.front_end.compact_ppm = 100'000;
  scenario.store.distort = [](BytesView command) {
    auto decoded = kv::decode_revision_command(command);
    if (!decoded) return Bytes(command);
    GetParam().change(*decoded);
    return kv::encode(*decoded);
  };
  const RunResult result = Cluster(scenario, {}).run();
  EXPECT_TRUE(std::ranges::any_of(result.broken, [](const auto& law) { return law.starts_with("I13"); }))
      << testing::PrintToString(result.broken);
}

INSTANTIATE_TEST_SUITE_P(Sim, DifferentMember,
                         testing::Values(Distortion{"WithAnotherValue",
                                                    [](kv::RevisionCommand& command) {
                                                      change_if<kv::Txn>(command, [](kv::Txn& all) {
                                                        if (all.then.empty()) return;
                                                        auto* put =
                                                            std::get_if<kv::PutOperation>(&all.then.front().what);
                                                        if (put != nullptr) put->value += '?';
                                                      });
                                                    }},
                                         Distortion{"WithAnotherLease",
                                                    [](kv::RevisionCommand& command) {
                                                      change_if<kv::GrantLease>(
                                                          command, [](kv::GrantLease& grant) { ++grant.seconds; });
                                                    }},
                                         Distortion{"WithoutARenewal",
                                                    [](kv::RevisionCommand& command) {
                                                      change_if<kv::RenewLeases>(
                                                          command, [](kv::RenewLeases& renew) { renew = {}; });
                                                    },
                                                    versions::v11},  // version 11 writes all renewals to the log
                                         Distortion{"WithoutACompaction",
                                                    [](kv::RevisionCommand& command) {
                                                      if (std::holds_alternative<kv::Compact>(command))
                                                        command = kv::KeepHistory{};
                                                    }}),
                         [](const auto& distortion) { return std::string(distortion.param.name); });

// --- the messages of an operation ---

Operation operation(Operation::Kind kind) { return {.kind = kind, .key = "k", .value = "new"}; }

TEST(RevisionMessages, TellTheValueThatAWriteReplaced) {
  const kv::PutResult put{.revision = 9, .previous = kv::MvccKeyValue{.key = "k", .value = "old", .mod_revision = 5}};
  const auto told = told_with_revisions(operation(Operation::Kind::put),
                                        kv::encode(kv::RevisionOutcome(kv::TxnResult{.results = {{put}}})));
  ASSERT_TRUE(told.has_value());
  EXPECT_EQ(told->version, 9U);
  EXPECT_EQ(told->existed, true);
  EXPECT_EQ(told->found, "old");
}

TEST(RevisionMessages, ADeletionOfNothingHasNoVersion) {
  const kv::DeleteResult erased{.revision = 9};
  const auto told = told_with_revisions(operation(Operation::Kind::remove),
                                        kv::encode(kv::RevisionOutcome(kv::TxnResult{.results = {{erased}}})));
  ASSERT_TRUE(told.has_value());
  EXPECT_EQ(told->existed, false);
  EXPECT_FALSE(told->version.has_value());
}

TEST(RevisionMessages, AConflictTellsThePresentValue) {
  const kv::RangeResult range{.revision = 9, .items = {{.key = "k", .value = "other", .mod_revision = 5}}, .count = 1};
  const auto told = told_with_revisions(operation(Operation::Kind::compare_and_put),
                                        kv::encode(kv::RevisionOutcome(kv::TxnResult{.results = {{range}}})));
  ASSERT_TRUE(told.has_value());
  EXPECT_EQ(told->outcome, Operation::Outcome::conflict);
  EXPECT_EQ(told->found, "other");
}

}  // namespace
}  // namespace zraft::sim
