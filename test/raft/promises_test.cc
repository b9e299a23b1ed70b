// SPDX-License-Identifier: Apache-2.0
//
// When messages may be sent: promises and the durable index, with writes that complete late and entries that were
// truncated in the meantime (P28, P29).
#include "zraft/raft/promises.h"

#include <gtest/gtest.h>

#include "test/raft/one_core.h"

namespace zraft::raft {
namespace {

using Needs = Promises::Needs;

Message to(std::uint64_t id) { return {{1}, {id}, {1}, StaleTerm{}}; }

std::vector<std::uint64_t> receivers(const std::vector<Promises::Kept>& kept) {
  std::vector<std::uint64_t> out;
  for (const auto& one : kept) out.push_back(std::get<Message>(one).to.value);
  return out;
}

TEST(Promises, NothingWaitsIfNothingIsBeingWritten) {
  const Promises promises({5});
  EXPECT_FALSE(promises.must_wait(Needs::term));
  EXPECT_FALSE(promises.must_wait(Needs::everything));
  EXPECT_EQ(promises.durable(), Index{5});
  EXPECT_FALSE(promises.waiting_since());
}

TEST(Promises, APromiseAboutTheTermDoesNotWaitForEntries) {
  Promises promises({5});
  (void)promises.open(Instant{});
  promises.wrote_to({6});
  EXPECT_FALSE(promises.must_wait(Needs::term));
  EXPECT_TRUE(promises.must_wait(Needs::everything));
  promises.wrote_hard_state();
  EXPECT_TRUE(promises.must_wait(Needs::term));
}

TEST(Promises, AreReleasedInOrderByTheWriteThatTheyNeed) {
  Promises promises({5});
  const WriteId first = promises.open(Instant{});
  promises.wrote_hard_state();
  promises.keep(to(2), Needs::term);
  promises.keep(to(3), Needs::everything);
  const WriteId second = promises.open(Instant{});
  promises.wrote_to({6});
  promises.keep(to(4), Needs::everything);
  promises.keep(to(5), Needs::term);
  EXPECT_EQ(receivers(promises.written(first)), (std::vector<std::uint64_t>{2, 3, 5}));
  EXPECT_EQ(receivers(promises.written(second)), (std::vector<std::uint64_t>{4}));
  EXPECT_FALSE(promises.must_wait(Needs::everything));
}

TEST(Promises, AcknowledgementsForOneWriteBecomeOneWithTheHighestMatch) {
  Promises promises({5});
  const WriteId write = promises.open(Instant{});
  promises.wrote_to({7});
  for (const std::uint64_t match : {6, 7, 5}) {
    promises.keep(Message{{1}, {2}, {1}, Appended{{match}}}, Needs::everything);
  }
  const std::vector<Promises::Kept> released = promises.written(write);
  ASSERT_EQ(released.size(), 1U);
  EXPECT_EQ(std::get<Appended>(std::get<Message>(released[0]).body).match, Index{7});
}

TEST(Promises, OfAnEarlierTermAreDropped) {
  Promises promises({5});
  const WriteId first = promises.open(Instant{});
  promises.wrote_hard_state();
  promises.keep(to(2), Needs::term);
  promises.forget();
  EXPECT_TRUE(promises.written(first).empty());
}

TEST(Promises, CompletionsRaiseTheDurableIndex) {
  Promises promises({5});
  const WriteId first = promises.open(Instant{});
  promises.wrote_to({7});
  const WriteId second = promises.open(Instant{});
  promises.wrote_to({9});
  EXPECT_EQ(promises.durable(), Index{5});
  (void)promises.written(first);
  EXPECT_EQ(promises.durable(), Index{7});
  (void)promises.written(second);
  EXPECT_EQ(promises.durable(), Index{9});
}

// 1. Entries 6 and 7 are being written.
// 2. Both are truncated and replaced.
// 3. The first write completes.
TEST(Promises, P29_ACompletionDoesNotCountForOverwrittenEntries) {
  Promises promises({5});
  const WriteId first = promises.open(Instant{});
  promises.wrote_to({7});
  promises.truncated_from({6});
  const WriteId second = promises.open(Instant{});
  promises.wrote_to({7});
  (void)promises.written(first);
  EXPECT_EQ(promises.durable(), Index{5});
  (void)promises.written(second);
  EXPECT_EQ(promises.durable(), Index{7});
}

TEST(Promises, P29_TheRemainingPartOfAnOverwrittenWriteCounts) {
  Promises promises({5});
  const WriteId first = promises.open(Instant{});
  promises.wrote_to({9});
  promises.truncated_from({8});
  (void)promises.open(Instant{});
  promises.wrote_to({8});
  (void)promises.written(first);
  EXPECT_EQ(promises.durable(), Index{7});
}

TEST(Promises, ATruncationLowersTheDurableIndex) {
  Promises promises({5});
  promises.truncated_from({3});
  EXPECT_EQ(promises.durable(), Index{2});
  const WriteId first = promises.open(Instant{});
  promises.wrote_to({3});
  (void)promises.written(first);
  EXPECT_EQ(promises.durable(), Index{3});
}

TEST(Promises, TheOldestWriteShowsHowLongTheDiskHangs) {
  Promises promises({5});
  const WriteId first = promises.open(Instant{10});
  (void)promises.open(Instant{20});
  EXPECT_EQ(promises.waiting_since(), Instant{10});
  (void)promises.written(first);
  EXPECT_EQ(promises.waiting_since(), Instant{20});
}

TEST(PromisesDeathTest, CompletionsArriveInOrderAndOnce) {
  Promises promises({5});
  const WriteId first = promises.open(Instant{});
  const WriteId second = promises.open(Instant{});
  EXPECT_DEATH((void)promises.written(second), "in the order they were made");
  (void)promises.written(first);
  EXPECT_DEATH((void)promises.written(first), "in the order they were made");
}

}  // namespace
}  // namespace zraft::raft
