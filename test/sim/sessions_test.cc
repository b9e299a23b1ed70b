// SPDX-License-Identifier: Apache-2.0
//
// Whole clusters with session clients and watchers: a few seeds of `zraft-sim --sessions`.
#include <gtest/gtest.h>

#include "sim/cluster.h"

namespace zraft::sim {
namespace {

class Sessions : public testing::TestWithParam<std::uint64_t> {};

TEST_P(Sessions, KeepTheirLawsUnderFaults) {
  Scenario scenario = draw_session_scenario(GetParam());
  scenario.safety_phase = Duration::seconds(3);
  RunResult result = Cluster(scenario, {}).run();
  EXPECT_EQ(result.broken, std::vector<std::string>{});
  EXPECT_GT(result.counts["sessions opened"], 0U);
  EXPECT_GT(result.counts["session writes"], 0U);
}

TEST_P(Sessions, AreResumedWithTheirSecretsAndKeepTheirOrder) {
  Scenario scenario = draw_session_scenario(GetParam());
  scenario.sessions.client.has_secrets = scenario.sessions.client.keeps_order = true;
  scenario.sessions.client.crash_ppm = 20'000;
  scenario.sessions.client.resume_ppm = 1'000'000;
  RunResult result = Cluster(scenario, {}).run();
  EXPECT_EQ(result.broken, std::vector<std::string>{});
  EXPECT_GT(result.counts["sessions resumed"], 0U);
}

TEST_P(Sessions, KeepTheOrderOfManyWritesInFlight) {
  Scenario scenario = draw_session_scenario(GetParam());
  scenario.safety_phase = Duration::seconds(3);
  scenario.sessions.client.keeps_order = true;
  scenario.sessions.client.writes_max = 6;
  scenario.sessions.client.think_mean = Duration::milliseconds(3);
  RunResult result = Cluster(scenario, {}).run();
  EXPECT_EQ(result.broken, std::vector<std::string>{});
  EXPECT_GT(result.counts["ordered writes behind one in flight"], 0U);
  EXPECT_GT(result.counts["ordered writes that skip others"], 0U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, Sessions, testing::Values(1, 4, 8));

TEST(KvModel, KnowsTheValueAtEachIndex) {
  using namespace kv;  // NOLINT: its language
  KvModel model;
  model.apply(3, encode(kv::Command(Put{"k", "a"})), 0);
  model.apply(5, encode(kv::Command(Put{"k", "b"})), 7);
  const auto gone = model.end(8, 7);
  ASSERT_EQ(gone.changes.size(), 1U);
  EXPECT_EQ(gone.changes.front().event, encode(kv::Event(DeletedEvent{.version = 8, .expired = true})));
  const Bytes get = encode(kv::Query(Get{"k"}));
  EXPECT_EQ(model.answer_at(2, get), encode(kv::Answer(Absent{})));
  EXPECT_EQ(model.answer_at(4, get), encode(kv::Answer(Found{.version = 3, .value = "a"})));
  EXPECT_EQ(model.answer_at(7, get), encode(kv::Answer(Found{.version = 5, .value = "b", .owner = 7})));
  EXPECT_EQ(model.answer_at(8, get), encode(kv::Answer(Absent{})));
}

}  // namespace
}  // namespace zraft::sim
