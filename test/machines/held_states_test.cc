// SPDX-License-Identifier: Apache-2.0
//
// The states that a member holds for long reads, and their limits.
#include "zraft/machines/rules/held_states.h"

#include <gtest/gtest.h>

#include <string>

#include "test/machines/member.h"

namespace zraft::machines::test {
namespace {

class HeldState : public testing::Test {
 protected:
  HeldState() {
    member_.apply(RevisionCommand(Configure{.chosen_quota = 40'000}));
    first_ = overwrite('1');
  }

  // Overwrites 30 values of 1,000 bytes, compacts, and returns the compacted revision.
  Revision overwrite(char letter) {
    for (int key = 0; key < 30; ++key) member_.run(put(std::to_string(key), Bytes(1'000, letter)));
    const Revision revision = member_.status().revision;
    member_.apply(RevisionCommand(Compact{revision}));
    return revision;
  }
  RevisionAnswer step(std::uint64_t id, Hold::Step step) { return member_.ask(Hold{.id = id, .step = step}); }
  static Hold reading(std::uint64_t id, Revision revision) {
    return {id, Hold::Step::read, {.then = {{RangeOperation{.keys = all, .revision = revision}}}}};
  }
  // Reads the held state `id` at `revision`. Returns the first letter of each value, or "refused".
  std::string read(std::uint64_t id, Revision revision) {
    const RevisionAnswer answer = member_.ask(reading(id, revision));
    if (!std::holds_alternative<TxnResult>(answer)) return "refused";
    std::string letters;
    for (const MvccKeyValue& item : std::get<RangeResult>(std::get<TxnResult>(answer).results.at(0).what).items) {
      letters += item.value.front();
    }
    return letters;
  }
  void wait(Duration time) {
    member_.time = member_.time + time;
    member_.apply(RevisionCommand(KeepHistory{}));
  }

  Member member_{Revisions::counted, {.steps_on_loop_max = 20}};
  Revision first_;
  const std::string ones_ = std::string(30, '1');
};

TEST_F(HeldState, OutlastsAnyWritesCompactionsAndSnapshotsAndChangesNothing) {
  Member other;
  other.restore_from(member_);
  step(7, Hold::Step::freeze);
  EXPECT_EQ(files_of(other.machine), files_of(member_.machine));
  for (char letter = 'a'; letter < 'k'; ++letter) overwrite(letter);
  EXPECT_EQ(read(7, first_), ones_);
  member_.restore_from(other);
  overwrite('z');
  EXPECT_EQ(read(7, first_), ones_);
  step(7, Hold::Step::release);
  EXPECT_EQ(read(7, first_), "refused");
}

TEST_F(HeldState, HasWhatWasKeptBeforeItsFreeze) {
  step(7, Hold::Step::keep);
  const Revision second = overwrite('2');
  step(7, Hold::Step::freeze);
  overwrite('3');
  EXPECT_EQ(read(7, first_), ones_);
  step(8, Hold::Step::keep);
  wait({});
  wait(HeldStates::keeping_time);
  const Revision third = member_.status().revision;
  overwrite('4');
  EXPECT_GT(std::get<Overview>(step(8, Hold::Step::freeze)).compacted, third);
  EXPECT_EQ(read(8, second), "refused");
}

TEST_F(HeldState, EndsIfNobodyReadsIt) {
  step(7, Hold::Step::freeze);
  for (int round = 0; round < 3; ++round) {
    wait(Duration::seconds(1'000));
    wait(HeldStates::idle_timeout - Duration::seconds(1));
    EXPECT_EQ(read(7, first_), ones_);
  }
  wait({});
  wait(HeldStates::idle_timeout);
  EXPECT_EQ(read(7, first_), "refused");
}

TEST_F(HeldState, TheOldestEndsWhenAllCostTooMuch) {
  step(1, Hold::Step::freeze);
  Revision newest = 0;
  for (std::uint64_t id = 2; id <= 4; ++id) {
    newest = overwrite('x');
    step(id, Hold::Step::freeze);
  }
  overwrite('y');
  EXPECT_EQ(read(1, first_), "refused");
  EXPECT_EQ(read(4, newest), std::string(30, 'x'));
}

TEST_F(HeldState, TheirNumberIsLimited) {
  for (std::uint64_t id = 0; id < HeldStates::holds_max; ++id) step(id, Hold::Step::freeze);
  EXPECT_TRUE(std::holds_alternative<Refusal>(step(1'000, Hold::Step::freeze)));
  overwrite('2');
  EXPECT_EQ(read(HeldStates::holds_max - 1, first_), ones_);
}

TEST_F(HeldState, ALongReadAndALargeReleaseRunBesideTheLoop) {
  node::LargeState& work = *member_.machine.large_state();
  const Bytes query = encode(RevisionQuery(reading(7, first_)));
  const Bytes release = encode(RevisionQuery(Hold{.id = 7, .step = Hold::Step::release}));
  step(7, Hold::Step::freeze);
  EXPECT_FALSE(work.is_long_query(release));
  member_.run(erase(all));
  EXPECT_TRUE(work.is_long_query(query));
  EXPECT_EQ(work.freeze(query)()->result, member_.machine.query(query)->result);
  EXPECT_TRUE(work.is_long_query(release));
  EXPECT_TRUE(work.freeze(release)());
  EXPECT_EQ(read(7, first_), "refused");
}

}  // namespace
}  // namespace zraft::machines::test
