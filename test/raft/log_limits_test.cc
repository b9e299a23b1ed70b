// SPDX-License-Identifier: Apache-2.0
//
// A limit of the log never blocks the work that would free space in it (zraft/raft/log_limits.cc).
#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

Record noop(std::uint64_t term, std::uint64_t index) {
  return Record::make(bench_group, at(term, index), EntryType::noop, {}, "");
}

// Returns a follower that has restarted with ten entries in a log whose limit is about three.
OneCore full_follower() {
  return OneCore({.log = std::vector<std::uint64_t>(10, 1),
                  .hard_state = {.term = {1}},
                  .config = {.uncommitted_bytes_max = 50, .log_bytes_max = 100}});
}

void save_snapshot(OneCore& bench) { bench.give(SnapshotSaved{bench->log().meta_at(bench->applied())}); }

TEST(FullFollower, TakesTheFirstEntryOfANewLeader) {
  OneCore bench = full_follower();
  bench.append(2, 2, at(1, 10), {noop(2, 11)});
  EXPECT_EQ(bench.sent_to<Appended>(2).value_or(Appended{}).match, Index{11});
}

TEST(FullFollower, TakesTheCommandsBeforeThatEntryAndNoneAfterIt) {
  OneCore bench = full_follower();
  bench.append(2, 2, at(1, 10), {entry(1, 11)});
  bench.append(2, 2, at(1, 11), {entry(1, 12), noop(2, 13), entry(2, 14)}, 14);
  EXPECT_EQ(last(bench), Index{11}) << "a snapshot makes room for entries that others have committed";
  bench.append(2, 2, at(1, 11), {entry(1, 12), noop(2, 13), entry(2, 14)});
  EXPECT_EQ(bench.sent_to<Appended>(2).value_or(Appended{}).match, Index{13});
  bench.append(2, 2, at(2, 13), {entry(2, 14)});
  EXPECT_EQ(last(bench), Index{13});
}

TEST(FullFollower, TakesAChangeOfMembers) {
  OneCore bench = full_follower();
  bench.append(2, 2, at(1, 10), {noop(2, 11)}, 11);
  bench.append(2, 2, at(2, 11), {membership_entry(2, 12, with_learner(false))}, 11);
  EXPECT_EQ(last(bench), Index{12});
}

TEST(FullFollower, WithoutSnapshotsTakesNoCommandsFromLaterLeaders) {
  OneCore bench = full_follower();
  bench.append(2, 2, at(1, 10), {noop(2, 11)}, 11);
  for (std::uint64_t term = 3; term < 6; ++term) bench.append(2, term, at(2, 11), {entry(2, 12), noop(term, 13)});
  EXPECT_EQ(last(bench), Index{11});
}

TEST(FullFollower, DropsItsRetainedTailForNewEntries) {
  OneCore bench = full_follower();
  bench.append(2, 2, at(1, 10), {noop(2, 11)}, 11);
  save_snapshot(bench);
  bench.append(2, 2, at(2, 11), {entry(2, 12)});
  EXPECT_EQ(last(bench), Index{12});
  EXPECT_EQ(bench->log().base().last, at(2, 11));
}

TEST(FullLeader, DropsItsRetainedTailForNewEntries) {
  OneCore bench = leading({.log = std::vector<std::uint64_t>(10, 1),
                           .hard_state = {.term = {1}},
                           .config = {.log_bytes_max = 200, .log_bytes_retained = 200}});
  save_snapshot(bench);
  bench.give(Propose{{1}, Bytes(100, 'x')});
  EXPECT_EQ(bench.answered<Accepted>().size(), 1U);
}

TEST(FullLeader, TakesACommandAboveItsLimitsWhenItsLogIsEmpty) {
  OneCore bench = leading({.config = {.command_bytes_max = 500, .uncommitted_bytes_max = 500, .log_bytes_max = 500}});
  save_snapshot(bench);
  bench.give(Propose{{1}, Bytes(500, 'x')});
  EXPECT_EQ(bench.answered<Accepted>().size(), 1U);
  bench.give(Propose{{2}, "x"});
  EXPECT_EQ(bench.answered<Refused>().size(), 1U);
}

}  // namespace
}  // namespace zraft::raft
