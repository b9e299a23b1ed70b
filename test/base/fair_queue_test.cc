// SPDX-License-Identifier: Apache-2.0
//
// The order in which FairQueue serves groups and callers, and its invariants after any sequence of calls.
#include "zraft/base/fair_queue.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>

#include "zraft/base/random.h"

namespace zraft {
namespace {

// Pushes each letter as one item of `bytes` bytes.
void push_each(FairQueue<char>& queue, const Flow& flow, std::size_t bytes, std::string_view letters) {
  for (const char letter : letters) queue.push(flow, bytes, letter);
}

std::string pop_some(FairQueue<char>& queue, std::size_t count = SIZE_MAX) {
  std::string letters;
  while (!queue.empty() && letters.size() < count) letters += queue.pop_front();
  return letters;
}

TEST(FairQueue, ASmallItemPassesTheBacklogOfAnotherFlowButNotItsOwn) {
  FairQueue<char> queue;
  push_each(queue, {.group = 1}, 1'000, "ABC");
  push_each(queue, {.group = 1}, 1, "d");
  push_each(queue, {.group = 2}, 10, "x");
  EXPECT_EQ(pop_some(queue, 2), "xA");
  push_each(queue, {.group = 2}, 10, "y");
  EXPECT_EQ(pop_some(queue), "yBCd");
}

TEST(FairQueue, ATurnCountsBytes) {
  FairQueue<char> queue;
  push_each(queue, {.group = 1}, 300, "AB");
  push_each(queue, {.group = 2}, 100, "uvwxyz");
  EXPECT_EQ(pop_some(queue), "uvAwxyBz");
}

TEST(FairQueue, AGroupGetsNoMoreForHavingMoreCallers) {
  FairQueue<char> queue;
  for (int round = 0; round < 100; ++round) {
    for (std::uint64_t caller = 0; caller < 10; ++caller) queue.push({.group = 1, .caller = caller}, 100, 'm');
    push_each(queue, {.group = 2}, 100, "oooooooooo");
  }
  EXPECT_NEAR(static_cast<double>(std::ranges::count(pop_some(queue, 1'000), 'o')), 500, 20);
}

TEST(FairQueue, SmallItemsDoNotKeepALargeOneWaitingForEver) {
  FairQueue<char> queue;
  queue.push({.group = 1}, 1'000, 'L');
  int passed = 0;
  for (queue.push({.group = 2}, 10, 's'); queue.pop_front() != 'L'; ++passed) queue.push({.group = 2}, 10, 's');
  EXPECT_EQ(passed, 99);
}

TEST(FairQueue, AFlowDoesNotPayForItemsThatWereTakenOut) {
  FairQueue<char> queue;
  push_each(queue, {.group = 1}, 100, "---A");
  push_each(queue, {.group = 2}, 150, "xy");
  EXPECT_EQ(queue.take_if([](char letter) { return letter == '-'; }).size(), 3U);
  push_each(queue, {.group = 1}, 100, "B");
  EXPECT_EQ(pop_some(queue), "AxBy");
}

TEST(FairQueue, TheLongestBacklogIsAtTheBack) {
  FairQueue<char> queue;
  push_each(queue, {.group = 1}, 100, "ABC");
  push_each(queue, {.group = 2}, 100, "x");
  EXPECT_EQ(queue.pop_back(), 'C');
  queue.push_last({.group = 3}, 0, '!');
  EXPECT_EQ(pop_some(queue), "AxB!");
}

TEST(FairQueue, EachFlowKeepsItsOrderWhateverHappens) {
  struct Item {
    std::size_t flow = 0;
    std::uint64_t number = 0;
    std::size_t bytes = 0;
    bool operator==(const Item&) const = default;
  };
  Random random(1);
  FairQueue<Item> queue;
  std::vector<std::deque<Item>> flows(6);
  for (std::uint64_t number = 0; number < 50'000; ++number) {
    const std::uint64_t step = random.below(100);
    if (queue.empty() || step < 55) {
      const Item item{
          .flow = random.below(flows.size()), .number = number, .bytes = random.below(3) * random.below(99)};
      const Flow flow{.group = item.flow % 2, .caller = item.flow};
      step == 0 ? queue.push_last(flow, item.bytes, item) : queue.push(flow, item.bytes, item);
      flows[item.flow].push_back(item);
    } else if (step < 90) {
      const Item item = queue.pop_front();
      ASSERT_EQ(item, flows[item.flow].front());
      flows[item.flow].pop_front();
    } else if (step < 96) {
      const Item item = queue.pop_back();
      ASSERT_EQ(item, flows[item.flow].back());
      flows[item.flow].pop_back();
    } else {
      const auto is_unwanted = [number](const Item& item) { return item.number % 5 == number % 5; };
      std::size_t erased = 0;
      for (auto& flow : flows) erased += std::erase_if(flow, is_unwanted);
      ASSERT_EQ(queue.take_if(is_unwanted).size(), erased);
    }
    std::size_t bytes = 0;
    for (const Item& item : flows | std::views::join) bytes += item.bytes;
    ASSERT_EQ(queue.bytes(), bytes);
  }
}

}  // namespace
}  // namespace zraft
