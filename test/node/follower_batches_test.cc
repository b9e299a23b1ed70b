// SPDX-License-Identifier: Apache-2.0
//
// A follower under load collects committed entries, and applies them together. That must not delay any request.
#include <gtest/gtest.h>

#include "test/node/bench.h"

namespace zraft::node::test {
namespace {

class FollowerBatches : public NodeBench {
 protected:
  // Entry 2 is applied, entries 3 and 4 are committed and wait, and entry 5 is not committed yet.
  void SetUp() override {
    make();
    loop.advance(Duration::milliseconds(10));
    append(2, 0);
    for (std::uint64_t index = 3; index <= 5; ++index) append(index, index - 1);
    ASSERT_EQ(node->core().commit(), raft::Index{4});
    ASSERT_EQ(machine.all, "x");
  }

  void append(std::uint64_t index, std::uint64_t commit) {
    bring(2, 1, raft::Append{.previous = at(1, index - 1), .commit = {commit}, .entries = {entry(1, index)}});
  }
};

TEST_F(FollowerBatches, AreAppliedWithTheFirstMessageAfterAShortTime) {
  loop.advance(Duration::milliseconds(5));
  EXPECT_EQ(machine.all, "x") << "a batch needs no turn of its own";
  append(6, 5);
  EXPECT_EQ(machine.all, "xxxx");
}

TEST_F(FollowerBatches, AreAppliedIfTheLeaderIsSilent) {
  loop.advance(Duration::milliseconds(5) + node->core().config().heartbeat_interval);
  EXPECT_EQ(machine.all, "xxx");
}

TEST_F(FollowerBatches, AreAppliedWhenNoFurtherCommitWillFollow) {
  bring(2, 1, raft::Append{.previous = at(1, 5), .commit = {5}, .entries = {}});
  EXPECT_EQ(machine.all, "xxxx");
}

TEST_F(FollowerBatches, AreAppliedBeforeAStaleRead) {
  query("all", ReadMode::stale);
  loop.run();
  EXPECT_EQ(answer_to("all").index, raft::Index{4});
}

TEST_F(FollowerBatches, AreAppliedWhenSomebodyWaitsForChanges) {
  node->set_awaited(true);
  loop.run();
  EXPECT_EQ(machine.all, "xxx");
}

}  // namespace
}  // namespace zraft::node::test
