// SPDX-License-Identifier: Apache-2.0
//
// Seeded runs of chaos.h. ZRAFT_SEEDS sets their number.
#include "test/core/chaos.h"

#include <gtest/gtest.h>

#include <cstdlib>

#include "zraft/base/random.h"

namespace zraft::core::test {
namespace {

std::map<std::string, std::size_t> run_seeds(bool forges) {
  const char* const wanted = std::getenv("ZRAFT_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  std::map<std::string, std::size_t> counts;
  for (std::uint64_t seed = 1; seed <= (wanted == nullptr ? 60 : std::strtoull(wanted, nullptr, 10)); ++seed) {
    Random random(seed);
    Chaos chaos([&random](std::uint64_t bound) { return random.below(bound); }, forges);
    for (int step = 0; step < 3'000; ++step) chaos.step();
    if (!forges) chaos.heal();
    EXPECT_EQ(chaos.failure, "") << "seed " << seed;
    for (const auto& [what, count] : chaos.counts) counts[what] += count;
  }
  for (const auto& [what, count] : counts) testing::Test::RecordProperty(what, std::to_string(count));
  return counts;
}

TEST(CoreAlone, AnyOrderOfTheDutiesIsSafe) {
  auto counts = run_seeds(/*forges=*/false);
  for (const char* what :
       {"commands", "reads", "restores", "torn writes", "unknown outcomes", "changes and transfers"}) {
    EXPECT_GT(counts[what], 10U) << what;
  }
}

TEST(CoreAlone, NoForgeryReachesACheck) {
  auto counts = run_seeds(/*forges=*/true);
  EXPECT_GT(counts["forged messages"], 1'000U);
  EXPECT_GT(counts["forged writes"], 100U);
}

}  // namespace
}  // namespace zraft::core::test
