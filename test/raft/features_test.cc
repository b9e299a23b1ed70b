// SPDX-License-Identifier: Apache-2.0
//
// The generated profiles of the model checker reach what they are named for.
#include "test/model/features.h"

#include <gtest/gtest.h>

#include "test/model/leaps.h"

namespace zraft::model {
namespace {

// Searches in leaps, and returns the inputs that the cores have got.
Inputs search_with(const std::string& feature) {
  const Profile profile = profiles_with({feature}, 300).at(0);
  Leaps search(parse_bounds(profile.bounds).value(), split(profile.start, ','));
  EXPECT_EQ(search.run([] { return false; }), End::complete) << feature << ": " << search.broken();
  const auto kind = static_cast<std::size_t>(std::ranges::find(kind_names, feature) - kind_names.begin());
  EXPECT_TRUE(kind >= budgets || search.steps().has_taken(static_cast<Kind>(kind)))
      << feature << " is never possible: name what it needs in test/model/features.cc";
  return search.steps().inputs();
}

TEST(Features, EachActionHappensAndEachInputOfTheCoreIsGiven) {
  Inputs inputs;
  for (const std::string& feature : features()) inputs |= search_with(feature);
  EXPECT_TRUE(inputs.all()) << "an input needs an action in test/model/bounds.h; from the last one on: " << inputs;
}

TEST(Features, AllTriplesHaveValidBounds) {
  for (const Profile& profile : combinations(3, 1)) EXPECT_TRUE(parse_bounds(profile.bounds)) << profile.name;
}

TEST(Features, OnlyMembersAndClocksExcludeEachOther) {
  const std::vector<std::string> all = features();
  const std::vector<std::string> rigid = {"one_voter", "two_voters", "five_voters", "own_clocks"};
  for (const std::string& first : all) {
    for (const std::string& second : all) {
      if (std::ranges::count(rigid, first) + std::ranges::count(rigid, second) != 0) continue;
      EXPECT_EQ(profiles_with({first, second}, 1).size(), 2U) << first << "+" << second;
    }
  }
}

}  // namespace
}  // namespace zraft::model
