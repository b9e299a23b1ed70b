// SPDX-License-Identifier: Apache-2.0
//
// Durable batches that were lost, because the disk lost its newest blocks or because a segment was removed too early.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "test/storage/log_life.h"
#include "zraft/storage/segment.h"

namespace zraft::test {
namespace {

// Removes from the segments of `disk` what was written after `earlier`, a copy of it.
void lose_what_is_newer(MemoryDisk& disk, MemoryDisk& earlier) {
  for (const std::string& path : disk.paths()) {
    if (!path.contains("/wal-")) continue;
    Bytes& segment = disk.bytes(path);
    if (earlier.has(path)) {
      segment = earlier.bytes(path);
    } else {
      std::fill(segment.begin() + storage::first_batch_offset, segment.end(), '\0');
    }
    disk.touched(path);
  }
}

TEST(LostBatches, SegmentsAreRemovedOnlyAfterTheMarkIsDurable) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  for (std::uint64_t last = 1; last <= 60; ++last) {
    life.append(group_a, 0, 1, 6000, node::Durability::buffered);
    life.run();
    if (last % 20 != 0) continue;
    life.write(group_a, {.id = {}, .base = base_at(0, last)}, node::Durability::buffered);
    life.run();
    MemoryDisk lost(disk);
    lost.crash();
    const auto found = reopen(lost);
    ASSERT_TRUE(found) << found.error().text;
    EXPECT_EQ(found->at(group_a).base.last.index, raft::Index{last});
  }
}

// The entries that a lost mark had freed are needed again.
TEST(LostBatches, CanContainTheMarkThatFreedOldSegments) {
  MemoryDisk disk;
  std::deque<MemoryDisk> earlier;  // before each of the last writes
  std::uint64_t last = 0;
  for (int starts = 0; starts < 3; ++starts) {
    LogLife life(disk);
    ASSERT_TRUE(life.is_open()) << life.error.text;
    if (starts == 0) life.start(group_a);
    for (int i = 0; i < 57; ++i) {
      earlier.emplace_back(disk);
      if (earlier.size() > 4) earlier.pop_front();
      life.append(group_a, 1, 1, 6000);
      life.run();
      if (++last % 19 == 0) life.release(group_a, 1, last);
      life.run();
      for (MemoryDisk& copy : earlier) {
        MemoryDisk damaged(disk);
        lose_what_is_newer(damaged, copy);
        const auto found = reopen(damaged);
        ASSERT_TRUE(found) << found.error().text;
      }
    }
  }
}

// On a nearly full disk, segments are removed at once. If the disk then loses the mark that freed them, their entries
// are gone. A snapshot has their effects, and the member gets the rest from the others.
TEST(LostBatches, CanContainTheMarkOfSegmentsThatAreGone) {
  MemoryDisk disk;
  disk.bytes_max = 8 * std::uint64_t{64 << 10};
  LogLife life(disk);
  life.start(group_a);
  std::size_t gaps = 0;
  for (std::uint64_t last = 1; last <= 100; ++last) {
    life.append(group_a, 1, 1, 6000);
    life.run();
    MemoryDisk earlier(disk);
    if (last % 20 != 0) continue;
    life.release(group_a, 1, last);
    life.run();
    life.idle();
    MemoryDisk damaged(disk);
    lose_what_is_newer(damaged, earlier);
    const auto found = reopen(damaged);
    ASSERT_TRUE(found) << found.error().text;
    const raft::Recovered& state = found->at(group_a);
    EXPECT_TRUE(state.hard_state.is_incomplete);
    if (state.later.empty()) continue;
    ++gaps;
    EXPECT_TRUE(state.entries.empty());
    EXPECT_EQ(state.later.back().index(), raft::Index{last});
    EXPECT_LE(state.snapshot_min(), raft::Index{last}) << "the snapshot covers the gap";
    const auto again = reopen(damaged);
    ASSERT_TRUE(again) << "the next start accepts it too: " << again.error().text;
    EXPECT_EQ(again->at(group_a).later.size(), state.later.size());
  }
  EXPECT_GT(gaps, 0U);
}

// The same, but no entry of the group is left. The log still counts them, until the group writes its first one again.
TEST(LostBatches, CanLeaveAGroupWithoutItsEntries) {
  MemoryDisk disk;
  disk.bytes_max = 8 * std::uint64_t{64 << 10};
  {
    LogLife life(disk);
    life.start(group_a);
    life.start(group_b);
    life.append(group_a, 1, 5);
    for (int i = 0; i < 40; ++i) {
      life.append(group_b, 1, 1, 6000);
      life.run();
    }
    MemoryDisk earlier(disk);
    life.release(group_a, 1, 5);
    life.release(group_b, 1, 40);
    life.run();
    life.idle();
    lose_what_is_newer(disk, earlier);
  }
  LogLife next(disk);
  ASSERT_TRUE(next.is_open()) << next.error.text;
  const raft::Recovered& state = next.found.at(group_a);
  EXPECT_TRUE(state.entries.empty() && state.later.empty());
  EXPECT_EQ(state.lost_up_to, raft::Index{5});
  next.write(group_a, {.id = {}, .truncate_from = raft::Index{1}});
  next.append(group_a, 1, 1);
  next.run();
  EXPECT_EQ(next.failed, 0U) << next.error.text;
  MemoryDisk copy(disk);
  const auto again = reopen(copy);
  ASSERT_TRUE(again) << again.error().text;
  EXPECT_EQ(again->at(group_a).entries.size(), 1U);
}

// Such a member could start without its older segments, but the next start may be able to read them.
TEST(LostBatches, AreNoReasonToDropASegmentAfterAnErrorThatPasses) {
  MemoryDisk disk;
  {
    LogLife life(disk);
    life.start(group_a);
    for (int i = 0; i < 20; ++i) {
      life.append(group_a, 1, 1, 6000);
      life.run();
    }
    life.write(group_a, {.id = {}, .hard_state = raft::HardState{.term = {2}, .is_incomplete = true}});
    life.run();
  }
  std::size_t refused = 0;
  for (std::uint64_t call = 1; call < 60; ++call) {
    MemoryDisk copy(disk);
    copy.fail_call(call, Code::io);
    auto found = reopen(copy);
    copy.fail_nothing();
    if (!found) {
      ++refused;
      found = reopen(copy);
    }
    ASSERT_TRUE(found) << "call " << call << ": " << found.error().text;
    EXPECT_EQ(found->at(group_a).entries.size(), 20U) << "call " << call;
  }
  EXPECT_GT(refused, 0U);
}

// The disk lost its newest blocks. The log ends earlier, but looks complete.
TEST(LostBatches, AreDetectedAtTheStartAndRecorded) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  life.idle();
  for (int i = 0; i < 3; ++i) {
    life.append(group_a, 0, 1);
    life.run();
    life.idle();
  }
  MemoryDisk good(disk);
  EXPECT_FALSE(reopen(good)->at(group_a).hard_state.is_incomplete);
  MemoryDisk damaged(disk);
  const std::string path = "log/" + storage::segment_name(1);
  Bytes& segment = damaged.bytes(path);
  const std::size_t kept = 2 * storage::block_size;  // the header and the first batch
  segment.replace(kept, segment.size() - kept, segment.size() - kept, '\0');
  damaged.touched(path);
  std::vector<std::string> story;
  const auto found = reopen(damaged, &story);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_TRUE(found->at(group_a).hard_state.is_incomplete);
  EXPECT_TRUE(found->at(group_a).entries.empty());
  ASSERT_FALSE(story.empty());
  EXPECT_NE(story.back().find("the disk lost the newest entries"), std::string::npos) << story.back();
  {
    LogLife next(damaged);
    next.run();
    next.idle();
  }
  EXPECT_TRUE(reopen(damaged)->at(group_a).hard_state.is_incomplete) << "until the member writes that it is complete";
}

// 1. Batches 2 and 3 are only buffered when the power fails. Batch 3 survives, but 2 does not.
// 2. The start truncates batch 3.
// 3. The power fails again during the write of a new batch 2, which survives. The old batch 3 must not appear after it.
TEST(LostBatches, ATruncatedEndDoesNotReturn) {
  MemoryDisk disk;
  {
    LogLife life(disk);
    life.start(group_a);
    life.run();
    for (int i = 0; i < 2; ++i) {
      life.append(group_a, 0, 1, 20, node::Durability::buffered);
      life.run();
    }
  }
  const std::string path = "log/" + storage::segment_name(1);
  disk.bytes(path).replace(2 * storage::block_size, storage::block_size, storage::block_size, '\0');
  disk.touched(path);
  LogLife life(disk);
  ASSERT_TRUE(life.is_open()) << life.error.text;
  life.append(group_a, 0, 1, 30, node::Durability::buffered);
  life.run();
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    MemoryDisk lost(disk);
    Random random(seed);
    lost.crash(random);
    const auto found = reopen(lost);
    ASSERT_TRUE(found) << found.error().text;
    EXPECT_LE(found->at(group_a).entries.size(), 1U);
  }
}

}  // namespace
}  // namespace zraft::test
