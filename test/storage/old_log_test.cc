// SPDX-License-Identifier: Apache-2.0
//
// Entries that a snapshot covers are kept while they are wanted, and read back as they were committed.
#include "zraft/storage/old_log.h"

#include <gtest/gtest.h>

#include "test/storage/log_life.h"
#include "zraft/base/codec.h"
#include "zraft/base/random.h"

namespace zraft::test {
namespace {

class OldSegments : public testing::Test {
 protected:
  OldSegments() {
    options_.old_bytes_wanted = [this] { return wanted_bytes_; };
    options_.state_bytes = [this] { return state_bytes_; };
    restart();
    life_->start(group_a);
    life_->start(group_b);
  }
  void restart() {
    life_.reset();
    life_ = std::make_unique<LogLife>(disk_, options_);
  }
  void append(std::size_t count, std::size_t bytes = 3'000) {
    for (; count > 0; --count) {
      committed_.push_back(entry(group_a, term_, committed_.size() + 1, std::string(bytes, 'a')));
      life_->write(group_a, {.id = {}, .hard_state = {{.term = {term_}, .vote = {}}}, .entries = {committed_.back()}});
      life_->run();
    }
  }
  // Appends one record with this many entries.
  void append_batch(std::size_t count, std::size_t bytes) {
    Bytes packed;
    for (std::size_t at = 0; at < count; ++at) Encoder(packed).bytes(std::to_string(at) + std::string(bytes, 'b'));
    const raft::Batch batch{.head = "0123456789abc", .counter_at = 2, .commands = {piece_of(std::move(packed)), count}};
    const auto record =
        raft::Record::make(group_a, {{term_}, {committed_.size() + 1}}, raft::EntryType::session, {}, batch);
    for (const raft::Record& one : record.split()) committed_.push_back(one);
    life_->write(group_a, {.id = {}, .hard_state = {{.term = {term_}, .vote = {}}}, .entries = {record}});
    life_->run();
  }
  void overwrite(std::size_t count) {
    committed_.erase(committed_.end() - static_cast<std::ptrdiff_t>(count), committed_.end());
    life_->write(group_a, {.id = {}, .truncate_from = raft::Index{committed_.size() + 1}, .entries = {}});
    ++term_;
    append(1);
  }
  void release(std::size_t kept = 0) {
    base_ = committed_.at(committed_.size() - 1 - kept).position();
    life_->release(group_a, base_.term.value, base_.index.value);
    life_->idle();
  }
  // Reads and compares the old entries after `index`, and returns their number.
  Result<std::size_t> read_after(std::uint64_t index, std::uint64_t state_bytes = UINT64_MAX) {
    const auto reader = life_->logs.at(group_a)->open_old_log();
    std::size_t count = 0;
    while (index + count < base_.index.value) {
      const auto found = reader->read({{{UINT64_MAX}, {index + count}}, base_, 10'000, state_bytes});
      if (!found) return fail(found);
      if (!*found) continue;
      const auto [previous, entries] = found->value_or(node::OldLogReader::Found{});
      EXPECT_EQ(previous, index + count == 0 ? raft::Position{} : committed_.at(index + count - 1).position());
      for (const raft::Record& record : entries) {
        for (const raft::Record& one : record.split()) EXPECT_EQ(one.bytes(), committed_.at(index + count++).bytes());
      }
    }
    return count;
  }
  std::size_t spares() {
    const std::vector<std::string> names = life_->files.list(options_.directory).value();
    return static_cast<std::size_t>(
        std::ranges::count_if(names, [](const auto& name) { return name.contains("spare"); }));
  }

  std::uint64_t wanted_bytes_ = std::uint64_t{1} << 30;
  std::uint64_t state_bytes_ = 0;
  storage::Wal::Options options_ = small_log();
  MemoryDisk disk_;
  std::unique_ptr<LogLife> life_;
  std::uint64_t term_ = 1;
  std::vector<raft::Record> committed_;
  raft::Position base_;
};

TEST_F(OldSegments, GiveTheCommittedEntriesAfterTruncationsAndRestarts) {
  Random random(7);
  for (std::uint64_t round = 0; round < 12; ++round) {
    append(5 + random.below(20), 1 + random.below(6'000));
    life_->append(group_b, 1, 2);
    life_->release(group_b, 1, (round + 1) * 2U);
    if (random.chance(600'000)) overwrite(1 + random.below(4));
    release();
    if (random.chance(200'000)) restart();
    const std::uint64_t after = random.below(base_.index.value);
    EXPECT_EQ(read_after(after), base_.index.value - after) << "round " << round;
  }
}

TEST_F(OldSegments, GiveTheCommittedEntriesIfCutsAndSnapshotsFallInsideRecords) {
  Random random(8);
  for (int round = 0; round < 40; ++round) {
    for (int batch = 0; batch < 3; ++batch) append_batch(10 + random.below(50), random.below(400));
    if (random.chance(600'000)) overwrite(1 + random.below(9));
    release(random.below(10));
    if (random.chance(300'000)) restart();
    const std::uint64_t after = random.below(base_.index.value);
    EXPECT_EQ(read_after(after), base_.index.value - after) << "round " << round;
  }
}

TEST_F(OldSegments, FindWhereALogWithAnEarlierTermAgrees) {
  append(3);
  ++term_;
  append(50);
  release();
  const auto reader = life_->logs.at(group_a)->open_old_log();
  raft::Position previous{{2}, {21}};
  for (int rejections = 0; rejections < 3 && previous.term.value > 1; ++rejections) {
    const auto found = reader->read({{{1}, previous.index - 1}, base_, 1, UINT64_MAX});
    previous = found.value().value_or(node::OldLogReader::Found{}).previous;
  }
  EXPECT_EQ(previous, committed_[2].position());
}

TEST_F(OldSegments, AreNotReadIfTheStateIsSmaller) {
  append(100);
  release();
  EXPECT_EQ(read_after(1, 100'000).error().code, Code::too_large);
  EXPECT_EQ(read_after(90, 100'000), 10U);
}

TEST_F(OldSegments, LeaveRoomForTheNextSnapshot) {
  disk_.bytes_max = options_.max_segment_size * 400;
  state_bytes_ = options_.max_segment_size * 330;
  for (int round = 0; round < 12; ++round) append(options_.max_segment_size * 10 / 4'096), release();
  EXPECT_GE(life_->files.space().value().free, state_bytes_);
}

TEST_F(OldSegments, StayWithinTheWantedSizeAndGoWhenNobodyLags) {
  wanted_bytes_ = options_.max_segment_size * 30;
  for (int round = 0; round < 10; ++round) append(options_.max_segment_size * 10 / 4'096), release();
  EXPECT_GE(spares(), 30U);
  EXPECT_LE(spares(), 32U);
  EXPECT_EQ(read_after(1).error().code, Code::not_found);
  wanted_bytes_ = 0;
  life_->loop.advance(Duration::seconds(20));
  EXPECT_LE(spares(), 18U);
}

}  // namespace
}  // namespace zraft::test
