// SPDX-License-Identifier: Apache-2.0
//
// Damage in closed segments is found while the log is in use. The segment is removed as soon as no group needs it, and
// afterwards it does not prevent a start.
#include <gtest/gtest.h>

#include "test/storage/log_life.h"
#include "zraft/storage/segment.h"

namespace zraft::test {
namespace {

constexpr Duration soon = Duration::seconds(30);

std::string segment_path(std::uint64_t segment) { return "log/" + storage::segment_name(segment); }

// A log of at least five segments that one group needs.
class LogScrubberTest : public ::testing::Test {
 protected:
  static storage::Wal::Options options(std::vector<storage::Pinned>& pinned) {
    auto options = small_log();
    options.scrub_rate = std::uint64_t{16} << 20;
    options.on_pinned = [&pinned](const storage::Pinned& who) { pinned.push_back(who); };
    return options;
  }
  LogScrubberTest() {
    life_.start(group_a);
    fill(5);
  }
  void fill(std::size_t segments) {
    for (std::size_t i = 0; i < segments * 10; ++i, ++entries_) {
      life_.append(group_a, 1, 1, 6000);
      life_.run();
    }
  }
  void flip(std::uint64_t segment, std::size_t offset) {
    disk_.bytes(segment_path(segment)).at(offset) ^= 1;
    disk_.touched(segment_path(segment));
  }
  // The last segment, which was created in advance.
  std::uint64_t newest() {
    std::uint64_t number = 1;
    while (!disk_.has(segment_path(number)) || disk_.has(segment_path(number + 1))) ++number;
    return number;
  }
  void free() {
    life_.release(group_a, 1, entries_);
    life_.run();
  }

  MemoryDisk disk_;
  std::vector<storage::Pinned> pinned_;
  LogLife life_{disk_, options(pinned_)};
  std::uint64_t entries_ = 0;
};

TEST_F(LogScrubberTest, ReportsNothingForAnIntactLog) {
  life_.loop.advance(Duration::seconds(100'000));
  EXPECT_TRUE(life_.told.empty()) << life_.told[0];
  EXPECT_TRUE(pinned_.empty());
  EXPECT_FALSE(life_.wal->damage());
}

TEST_F(LogScrubberTest, DetectsDamageInHeadersAndEntriesAndTheSegmentIsRemoved) {
  for (const std::size_t offset : {20, 4096 + 30, 4096 + 3000}) {
    const std::uint64_t segment = newest() - 4;
    flip(segment, offset);
    life_.told.clear();
    pinned_.clear();
    life_.loop.advance(Duration::seconds(13 * 3600));
    ASSERT_EQ(life_.told.size(), 1U) << "reported once";
    const std::string place = segment_path(segment) + " at byte " + std::to_string(offset / 4096 * 4096);
    EXPECT_NE(life_.told[0].find(place), std::string::npos) << life_.told[0];
    ASSERT_TRUE(life_.wal->damage());
    EXPECT_FALSE(reopen(*std::make_unique<MemoryDisk>(disk_))) << "the only copy is in memory";
    ASSERT_GT(pinned_.size(), 2U) << "the request is repeated";
    ASSERT_EQ(pinned_.back().size(), 1U);
    EXPECT_EQ(pinned_.back()[0].first, group_a);
    const std::uint64_t last = pinned_.back()[0].second.value;
    EXPECT_LT(last, entries_) << "not beyond the existing entries";
    life_.release(group_a, 1, last);
    life_.run();
    EXPECT_FALSE(disk_.has(segment_path(segment)));
    EXPECT_TRUE(disk_.has(segment_path(segment + 1)));
    life_.loop.advance(soon);
    EXPECT_FALSE(life_.wal->damage());
    fill(2);
  }
  disk_.crash();
  const auto found = reopen(disk_);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(describe(*found), life_.history.states.back());
}

TEST_F(LogScrubberTest, ReadsASegmentSoonAfterItIsComplete) {
  life_.loop.advance(soon);
  const std::uint64_t current = newest() - 1;
  for (; newest() == current + 1; ++entries_) {
    life_.append(group_a, 1, 1, 6000);
    life_.run();
  }
  flip(current, 4096 + 30);
  life_.loop.advance(soon);
  EXPECT_TRUE(life_.wal->damage());
}

TEST_F(LogScrubberTest, DoesNotReadSegmentsThatAreNeededForAShortTime) {
  life_.loop.advance(soon);
  for (int i = 0; i < 30; ++i) {
    fill(2);
    free();
    fill(2);
    flip(newest() - 2, 4096 + 30);
    life_.loop.advance(Duration::seconds(9));
  }
  EXPECT_TRUE(life_.told.empty()) << life_.told[0];
}

TEST_F(LogScrubberTest, AnUnreadableSegmentIsDamagedButNotOneThatCannotBeOpened) {
  disk_.has_descriptors = false;
  life_.loop.advance(Duration::seconds(300));
  EXPECT_FALSE(life_.wal->damage());
  disk_.has_descriptors = true;
  disk_.fail_call(1, Code::io);
  life_.loop.advance(soon);
  EXPECT_FALSE(life_.wal->damage()) << "the second read succeeded";
  disk_.fail_call(1, Code::io, true);
  life_.loop.advance(Duration::seconds(13 * 3600));
  EXPECT_TRUE(life_.wal->damage());
}

TEST_F(LogScrubberTest, ASegmentThatIsRemovedDuringTheCheckIsNotDamaged) {
  flip(2, 4096 + 30);
  life_.worker.hold();
  life_.loop.advance(soon);
  free();
  life_.worker.release();
  fill(2);
  life_.loop.advance(Duration::seconds(100));
  EXPECT_TRUE(life_.told.empty()) << life_.told[0];
  EXPECT_FALSE(disk_.has(segment_path(2)));
}

// 1. A segment is damaged.
// 2. Its groups write snapshots.
// 3. The process is killed before the file is removed.
TEST_F(LogScrubberTest, AnUnneededSegmentNeverPreventsAStart) {
  life_.worker.hold();
  free();
  ASSERT_GT(newest(), 4U);
  for (std::uint64_t damaged = 1; damaged + 1 < newest(); ++damaged) {
    for (const std::size_t offset : {20, 4096 + 30, 4096 + 3000, 40'000}) {
      MemoryDisk after(disk_);
      after.bytes(segment_path(damaged)).at(offset) ^= 1;
      after.bytes(segment_path(1)).at(offset) ^= 2;
      std::vector<std::string> story;
      const auto found = reopen(after, &story);
      ASSERT_TRUE(found) << found.error().text;
      EXPECT_EQ(describe(*found), life_.history.states.back());
      ASSERT_EQ(story.size(), 1U);
      EXPECT_NE(story[0].find("one of them is damaged"), std::string::npos) << story[0];
      EXPECT_EQ(story[0].find("Nothing was changed"), std::string::npos) << story[0];
      LogLife next(after);
      next.run();
      EXPECT_FALSE(after.has(segment_path(damaged)));
    }
  }
}

// With damage in two segments at a time, a start either recovers everything or is refused.
TEST_F(LogScrubberTest, ANeededSegmentPreventsAStartAndOlderOnesDoNot) {
  life_.worker.hold();
  life_.release(group_a, 1, entries_ / 2);
  life_.run();
  std::uint64_t last_harmless = 0;
  std::uint64_t first_refused = newest();
  for (std::uint64_t one = 1; one + 1 < newest(); ++one) {
    for (std::uint64_t other = 1; other <= one; ++other) {
      MemoryDisk after(disk_);
      after.bytes(segment_path(one)).at(4096 + 3000) ^= 1;
      after.bytes(segment_path(other)).at(20) ^= 1;
      const auto found = reopen(after);
      if (!found) {
        EXPECT_NE(found.error().text.find("Nothing was changed"), std::string::npos) << found.error().text;
        first_refused = std::min(first_refused, one);
        continue;
      }
      ASSERT_EQ(describe(*found), life_.history.states.back()) << one << " and " << other;
      last_harmless = std::max(last_harmless, one);
    }
  }
  EXPECT_GT(last_harmless, 1U);
  EXPECT_EQ(first_refused, last_harmless + 1);
}

}  // namespace
}  // namespace zraft::test
