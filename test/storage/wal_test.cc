// SPDX-License-Identifier: Apache-2.0
//
// The log as its groups use it: all acknowledged data is recovered in order, with few durable writes.
#include <gtest/gtest.h>

#include "test/storage/log_life.h"

namespace zraft::test {
namespace {

TEST(Wal, ReadsWhatWasWrittenAfterARestart) {
  MemoryDisk disk;
  LogLife life(disk);
  ASSERT_TRUE(life.is_open()) << life.error.text;
  life.start(group_a);
  life.start(group_b, base_at(3, 40));
  life.append(group_a, 1, 3);
  life.vote(group_a, 2, 7);
  life.append(group_b, 4, 2);
  life.run();
  EXPECT_EQ(life.history.acknowledged, 5U);
  disk.crash();
  auto found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(describe(*found), life.history.states.back());
  EXPECT_EQ(found->at(group_b).base, base_at(3, 40));
}

TEST(Wal, CombinesTheWritesOfAllGroupsInATurn) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.start(group_b);
  life.run();
  const auto before = disk.writes;
  life.append(group_a, 1, 1);
  life.append(group_b, 1, 1);
  life.vote(group_a, 2, 1);
  life.run();
  EXPECT_EQ(life.history.acknowledged, 5U);
  EXPECT_EQ(disk.writes, before + 1);
}

TEST(Wal, CombinesWritesThatArriveDuringAWrite) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  life.files.hold();
  const auto before = disk.writes;
  life.append(group_a, 1, 1);
  life.run();
  for (int i = 0; i < 10; ++i) {
    life.append(group_a, 1, 1);
    life.run();
  }
  EXPECT_EQ(life.history.acknowledged, 1U) << "nothing is acknowledged before it is durable (P28)";
  EXPECT_EQ(disk.writes, before + 1);
  life.files.release();
  life.run();
  EXPECT_EQ(life.history.acknowledged, 12U);
  EXPECT_EQ(disk.writes, before + 2);
}

TEST(Wal, LetsAGroupPassTheBacklogOfAnother) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.start(group_b);
  life.run();
  std::string order;
  const auto write = [&](raft::GroupId group, std::uint64_t index, std::size_t bytes, char letter) {
    const auto record = raft::Record::make(group, {{1}, {index}}, raft::EntryType::command, {}, Bytes(bytes, letter));
    life.logs.at(group)->write({.id = {}, .hard_state = raft::HardState{.term = {1}, .vote = {}}, .entries = {record}},
                               node::Durability::durable, [&order, letter](const Result<>&) { order += letter; });
  };
  for (std::uint64_t index = 1; index <= 4; ++index) write(group_a, index, 300'000, 'A');
  write(group_a, 5, 10, 'a');
  write(group_b, 1, 10, 'b');
  life.run();
  EXPECT_EQ(order, "AbAAAa");
  disk.crash();
  const auto found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(found->at(group_a).entries.size(), 5U);
  EXPECT_EQ(found->at(group_b).entries.size(), 1U);
}

TEST(Wal, P02_WritesTermVoteAndEntriesOfATurnTogether) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  const auto before = disk.writes;
  life.write(group_a, {.id = {},
                       .hard_state = raft::HardState{.term = {4}, .vote = raft::NodeId{2}},
                       .entries = {entry(group_a, 4, 1)}});
  life.run();
  EXPECT_EQ(disk.writes, before + 1);
  disk.crash();
  auto found = reopen(disk);
  ASSERT_TRUE(found);
  EXPECT_EQ(found->at(group_a).hard_state, (raft::HardState{.term = {4}, .vote = raft::NodeId{2}}));
  EXPECT_EQ(found->at(group_a).entries.size(), 1U);
}

TEST(Wal, P30_EntriesAfterATruncationReplaceTheOldOnes) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.append(group_a, 1, 5);
  life.run();
  life.write(group_a, {.id = {},
                       .hard_state = raft::HardState{.term = {2}, .vote = {}},
                       .truncate_from = raft::Index{3},
                       .entries = {entry(group_a, 2, 3, "three"), entry(group_a, 2, 4, "four")}});
  life.run();
  disk.crash();
  auto found = reopen(disk);
  ASSERT_TRUE(found);
  ASSERT_EQ(found->at(group_a).entries.size(), 4U);
  EXPECT_EQ(found->at(group_a).entries[2].payload(), "three");
  EXPECT_EQ(found->at(group_a).entries[1].term(), raft::Term{1});
}

TEST(Wal, W54_TermVoteAndNamesSurviveAPowerFailure) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.vote(group_a, 9, 3);
  life.run();
  disk.crash();  // all unsynced content and names are lost
  auto found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(found->at(group_a).hard_state, (raft::HardState{.term = {9}, .vote = raft::NodeId{3}}));
}

TEST(Wal, PreparesTheNextSegmentInAdvance) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  EXPECT_TRUE(disk.has("log/wal-0000000000000002")) << "the segment is created before it is needed";
  life.worker.hold();
  for (int i = 0; i < 12; ++i) {
    life.append(group_a, 1, 1, 6000);
    life.run();
  }
  EXPECT_EQ(life.history.acknowledged, 13U) << "the second segment was ready";
  for (int i = 0; i < 12; ++i) {
    life.append(group_a, 1, 1, 6000);
    life.run();
  }
  EXPECT_LT(life.history.acknowledged, 25U) << "the third segment is not ready";
  life.worker.release();
  life.run();
  EXPECT_EQ(life.history.acknowledged, 25U);
}

TEST(Wal, ARecordLargerThanASegmentGetsItsOwn) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.append(group_a, 1, 1, 300'000);
  life.append(group_a, 1, 2, 10);
  life.run();
  EXPECT_EQ(life.history.acknowledged, 3U);
  EXPECT_GT(disk.bytes("log/wal-0000000000000002").size(), 300'000U);
  disk.crash();
  auto found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(describe(*found), life.history.states.back());
}

TEST(Wal, SplitsAWriteThatIsLargerThanABatch) {
  MemoryDisk disk;
  auto options = small_log();
  options.max_segment_size = 1 << 20;
  options.batch_bytes_max = 20'000;
  LogLife life(disk, options);
  life.start(group_a);
  life.run();
  const auto before = disk.writes;
  life.append(group_a, 1, 10, 6000);
  life.run();
  EXPECT_EQ(life.history.acknowledged, 2U);
  EXPECT_EQ(disk.writes, before + 4);
}

TEST(Wal, W56_ReusesOldSegments) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  std::uint64_t last = 0;
  for (int i = 0; i < 200; ++i) {
    life.append(group_a, 1, 1, 6000);
    life.run();
    if (++last % 10 == 0) {
      life.release(group_a, 1, last);
      life.run();
    }
    if (i == 60) disk.bytes_max = 0;  // from now on no space can be allocated
  }
  EXPECT_EQ(life.failed, 0U) << life.error.text;
  const auto paths = disk.paths();
  EXPECT_LE(std::ranges::count_if(paths, [](const std::string& path) { return path.contains("/wal-"); }), 4);
  disk.crash();
  auto found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(describe(*found), life.history.states.back());
}

TEST(Wal, NamesTheGroupsThatKeepTheOldestSegments) {
  MemoryDisk disk;
  auto options = small_log();
  options.bytes_wanted = 3 * options.max_segment_size;
  std::vector<storage::Pinned> told;
  options.on_pinned = [&told](const storage::Pinned& pinned) { told.push_back(pinned); };
  LogLife life(disk, options);
  life.start(group_a);
  life.start(group_b);
  life.append(group_b, 1, 2, 20);
  std::uint64_t last = 0;
  const auto fill = [&](int segments) {
    for (int i = 0; i < segments * 10; ++i) {
      life.append(group_a, 1, 1, 6000);
      life.run();
      life.release(group_a, 1, ++last);
      life.run();
    }
  };
  fill(1);
  EXPECT_TRUE(told.empty());
  fill(4);
  ASSERT_FALSE(told.empty());
  for (const storage::Pinned& pinned : told) EXPECT_EQ(pinned, (storage::Pinned{{group_b, raft::Index{2}}}));
  life.release(group_b, 1, 2);
  life.run();
  told.clear();
  fill(6);
  EXPECT_TRUE(told.empty());
  const auto paths = disk.paths();
  EXPECT_LE(std::ranges::count_if(paths, [](const std::string& path) { return path.contains("/wal-"); }), 4);
}

// A group that does not run writes no snapshot, so its entries are rewritten to the end of the log. They must survive a
// power failure at any moment.
TEST(Wal, AGroupWhoseEntriesAreWrittenAgainKeepsNoOldSegments) {
  MemoryDisk disk;
  auto options = small_log();
  options.bytes_wanted = 3 * options.max_segment_size;
  LogLife* alive = nullptr;
  int rewritten = 0;
  options.on_pinned = [&](const storage::Pinned& pinned) {
    ASSERT_EQ(pinned.size(), 1U);
    EXPECT_EQ(pinned[0].first, group_b);
    alive->wal->rewrite_group(group_b, alive->history.now.at(group_b).entries);
    ++rewritten;
  };
  LogLife life(disk, options);
  alive = &life;
  life.start(group_a);
  life.start(group_b);
  life.append(group_b, 1, 20, 1000);
  Random random(1);
  for (std::uint64_t last = 1; last <= 200; ++last) {
    life.append(group_a, 1, 1, 6000);
    life.run();
    life.release(group_a, 1, last);
    life.run();
    MemoryDisk after(disk);
    after.crash(random);
    const auto found = reopen(after);
    ASSERT_TRUE(found) << found.error().text;
    ASSERT_EQ(found->at(group_b).entries.size(), 20U) << last;
  }
  EXPECT_GT(rewritten, 3);
  EXPECT_LE(disk.paths().size(), 9U);
}

// When the disk is full, or the process has no free file descriptors, nothing is written. So no write has failed.
TEST(Wal, W56_WithoutSpaceForASegmentWritesWait) {
  for (const bool is_full : {true, false}) {
    MemoryDisk disk;
    LogLife life(disk);
    life.start(group_a);
    life.run();
    if (is_full) {
      disk.bytes_max = 0;
    } else {
      disk.has_descriptors = false;
    }
    for (int i = 0; i < 40; ++i) {
      life.append(group_a, 1, 1, 6000);
      life.run();
    }
    EXPECT_EQ(life.failed, 0U) << life.error.text;
    const std::size_t before = life.history.acknowledged;
    EXPECT_LT(before, 30U);
    ASSERT_EQ(life.told.size(), 1U) << "reported once";
    EXPECT_NE(life.told[0].find("cannot make the next segment of the log"), std::string::npos) << life.told[0];
    life.idle();
    EXPECT_EQ(life.history.acknowledged, before);
    disk.bytes_max.reset();
    disk.has_descriptors = true;
    for (int i = 0; i < 6; ++i) life.idle();
    EXPECT_EQ(life.history.acknowledged, 41U);
    EXPECT_EQ(life.failed, 0U) << life.error.text;
    disk.crash();
    auto found = reopen(disk);
    ASSERT_TRUE(found) << found.error().text;
    EXPECT_EQ(describe(*found), life.history.states.back());
  }
}

TEST(Wal, W56_AFullDiskHasSpaceForVotesAndMarksWhichFreeMore) {
  MemoryDisk disk;
  auto options = small_log();
  storage::Pinned pinned;
  options.on_pinned = [&pinned](const storage::Pinned& told) { pinned = told; };
  LogLife life(disk, options);
  life.start(group_a);
  life.run();
  disk.bytes_max = 0;
  std::uint64_t last = 0;
  for (int round = 0; round < 10; ++round) {
    while (life.logs.at(group_a)->has_room(6000)) {
      life.append(group_a, 1, 1, 6000);
      life.run();
      ASSERT_LT(++last, 300U);
    }
    life.vote(group_a, static_cast<std::uint64_t>(round) + 2, 7);
    life.run();
    EXPECT_EQ(life.history.acknowledged, life.history.units.size() - 1) << "there is space for votes";
    ASSERT_EQ(pinned.size(), 1U) << "the group that keeps old segments is reported, even without a target size";
    life.release(group_a, 1, pinned[0].second.value);  // as after a snapshot
    life.run();
    life.idle();
    EXPECT_TRUE(life.logs.at(group_a)->has_room(6000)) << "round " << round;
  }
  EXPECT_EQ(life.failed, 0U) << life.error.text;
}

TEST(Wal, GivesHalfOfItsReserveToCommandsThatMustBeWritten) {
  MemoryDisk disk;
  LogLife life(disk, small_log());
  life.start(group_a);
  life.run();
  disk.bytes_max = 0;
  const node::GroupLog& log = *life.logs.at(group_a);
  for (int count = 0; count < 1'000 && log.has_room(100); ++count) life.append(group_a, 1, 1, 100), life.run();
  EXPECT_FALSE(log.has_room(100));
  EXPECT_TRUE(log.has_room_in_reserve(100));
  EXPECT_FALSE(log.has_room_in_reserve(small_log().max_segment_size / 8 + 100));
}

// An old deadlock: a batch larger than the rest of the segment was refused until the next segment existed, but that
// segment was created only after a batch had been accepted.
TEST(Wal, W56_DetectsFreedSpaceBeforeItNeedsAnotherSegment) {
  MemoryDisk disk;
  disk.bytes_max = std::uint64_t{512} << 10;
  LogLife life(disk, small_log());
  life.start(group_a);
  life.run();
  const auto has_room = [&life] { return life.logs.at(group_a)->has_room(std::size_t{1} << 20); };
  EXPECT_FALSE(has_room());
  disk.bytes_max = std::uint64_t{1} << 30;
  life.idle();
  static_cast<void>(has_room());  // triggers another check
  life.idle();
  EXPECT_TRUE(has_room());
}

// The snapshot that gives space back after a deletion cannot be written into spare segments.
TEST(Wal, W56_SpareSegmentsAreRoomForDeletionsButNotForGrowth) {
  MemoryDisk disk;
  disk.bytes_max = std::uint64_t{64} << 20;
  LogLife life(disk, small_log());
  life.start(group_a);
  for (std::uint64_t last = 1; last <= 100; ++last) {
    life.append(group_a, 1, 1, 6000);
    life.run();
    if (last == 80) life.release(group_a, 1, last);
  }
  life.idle();
  const node::GroupLog& log = *life.logs.at(group_a);
  EXPECT_TRUE(log.has_room_to_grow(6000));
  disk.bytes_max = 0;
  static_cast<void>(log.has_room(std::size_t{1} << 30));  // triggers another check
  life.idle();
  EXPECT_TRUE(log.has_room(2 * small_log().max_segment_size));
  EXPECT_FALSE(log.has_room_to_grow(6000));
}

TEST(Wal, W56_UsesOnlyAPartOfASmallDisk) {
  MemoryDisk disk;
  disk.bytes_max = std::uint64_t{200} << 20;
  auto options = small_log();
  options.max_segment_size = std::uint64_t{16} << 20;
  LogLife life(disk, options);
  ASSERT_TRUE(life.is_open()) << life.error.text;
  life.run();
  EXPECT_EQ(disk.bytes("log/wal-0000000000000001").size(), (std::uint64_t{200} << 20) / 32 / 4096 * 4096);
}

TEST(Wal, W56_RetriesThePreparationOfASegment) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  disk.bytes_max = 0;
  for (int i = 0; i < 12; ++i) {
    life.append(group_a, 1, 1, 6000);
    life.run();
  }
  disk.bytes_max.reset();
  life.idle();
  EXPECT_TRUE(disk.has("log/wal-0000000000000003"));
  for (int i = 0; i < 24; ++i) {
    life.append(group_a, 1, 1, 6000);
    life.run();
  }
  EXPECT_EQ(life.failed, 0U);
}

TEST(Wal, RemovesAnEndedGroupAndCanStartItAgain) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.append(group_a, 1, 3);
  life.end(group_a);
  EXPECT_FALSE(life.wal->has(group_a));
  life.run();
  Result<> told;
  life.logs[group_a]->write({.id = {}, .entries = {entry(group_a, 1, 4)}}, node::Durability::durable,
                            [&](Result<> result) { told = std::move(result); });
  life.run();
  ASSERT_FALSE(told);
  EXPECT_EQ(told.error().code, Code::stopped);
  life.start(group_a, base_at(5, 7));
  life.append(group_a, 5, 1);
  life.run();
  EXPECT_EQ(life.failed, 0U) << "a write to a removed group does not affect other groups";
  disk.crash();
  auto found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(describe(*found), life.history.states.back());
}

TEST(Wal, BuffersWritesThatMayBeLostAndSyncsThemWithTheNextTerm) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  const auto syncs = disk.syncs;
  for (int i = 0; i < 3; ++i) {
    life.append(group_a, 0, 1, 20, node::Durability::buffered);
    life.run();
  }
  EXPECT_EQ(life.history.acknowledged, 4U);
  EXPECT_EQ(disk.syncs, syncs) << "nothing was synced";
  MemoryDisk lost(disk);
  lost.crash();
  auto found = reopen(lost);
  ASSERT_TRUE(found) << "the loss of buffered data is not damage: " << found.error().text;
  EXPECT_TRUE(found->at(group_a).entries.empty());
  life.vote(group_a, 2, 1);
  life.run();
  disk.crash();
  found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(describe(*found), life.history.states.back());
}

TEST(Wal, WhenIdleConfirmsItsLastBatchOnce) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  const auto writes = disk.writes;
  const auto syncs = disk.syncs;
  life.idle();
  life.idle();
  EXPECT_EQ(disk.writes, writes + 1);
  EXPECT_EQ(disk.syncs, syncs) << "this batch is not synced";
  EXPECT_EQ(life.loop.timers(), 0U) << "an idle log has no timer";
}

TEST(Wal, P87_CanBeDestroyedDuringAWrite) {
  MemoryDisk disk;
  LogLife life(disk);
  life.start(group_a);
  life.run();
  life.files.hold();
  life.append(group_a, 1, 1);
  life.worker.hold();
  life.run();
  life.wal.reset();
  life.files.release();
  life.worker.release();
  life.idle();
  EXPECT_EQ(life.history.acknowledged, 1U);
  EXPECT_EQ(life.failed, 0U);
}

TEST(Wal, RefusesAnInvalidSegmentSize) {
  for (const std::uint64_t size : {0ULL, 65'535ULL, 100'001ULL, 1ULL << 40}) {
    MemoryDisk disk;
    auto options = small_log();
    options.max_segment_size = size;
    LogLife life(disk, options);
    EXPECT_EQ(life.error.code, Code::bad_request);
  }
}

TEST(Wal, StoresManyGroupsInManySegments) {
  MemoryDisk disk;
  LogLife life(disk);
  for (std::uint64_t id = 1; id <= 300; ++id) life.start(raft::GroupId{id}, base_at(1, id));
  life.run();
  for (int round = 0; round < 3; ++round) {
    for (std::uint64_t id = 1; id <= 300; id += 10) {
      life.append(raft::GroupId{id}, 2, 1, 2000);
      life.run();
    }
  }
  EXPECT_EQ(life.failed, 0U) << life.error.text;
  disk.crash();
  auto found = reopen(disk);
  ASSERT_TRUE(found) << found.error().text;
  EXPECT_EQ(describe(*found), life.history.states.back());
}

}  // namespace
}  // namespace zraft::test
