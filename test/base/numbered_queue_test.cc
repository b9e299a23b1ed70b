// SPDX-License-Identifier: Apache-2.0
//
// NumberedQueue, compared with a std::map.
#include "zraft/base/numbered_queue.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>

#include "zraft/base/random.h"

namespace zraft {
namespace {

using NumberedPairs = std::vector<std::pair<std::uint64_t, int>>;

NumberedPairs pairs_from(NumberedQueue<int>& queue, std::uint64_t number) {
  NumberedPairs pairs;
  for (auto at = queue.from(number); at != queue.end(); ++at) pairs.emplace_back(*at);
  return pairs;
}

TEST(NumberedQueue, BehavesLikeAMap) {
  Random random(7);
  NumberedQueue<int> queue;
  std::map<std::uint64_t, int> model;
  std::uint64_t last = 0;
  for (int step = 0; step < 40'000; ++step) {
    const std::uint64_t near = last - random.below(std::min<std::uint64_t>(last, 300) + 1);
    const std::uint64_t what = random.below(step / 500 % 2 == 0 ? 7 : 14);
    if (what < 4) {
      last += what == 0 ? 1 + random.below(5) : 1;
      model[last] = queue.insert(last, step);
    } else if (what == 4) {
      model[near] = queue.insert(near, step);
    } else if (step % 101 == 0) {
      NumberedPairs erased;
      const std::size_t count =
          queue.erase_up_to(near, [&](auto number, int item) { erased.emplace_back(number, item); });
      ASSERT_EQ(erased, NumberedPairs(model.begin(), model.upper_bound(near)));
      ASSERT_EQ(count, erased.size());
      model.erase(model.begin(), model.upper_bound(near));
    } else if (const auto next = model.lower_bound(what % 2 == 0 ? 0 : near); next != model.end()) {
      queue.erase(next->first);
      model.erase(next);
    } else {
      queue.shrink();
    }
    ASSERT_EQ(queue.size(), model.size());
    ASSERT_EQ(queue.contains(near), model.contains(near));
    ASSERT_EQ(pairs_from(queue, near), NumberedPairs(model.lower_bound(near), model.end()));
    const auto before = queue.before(near);
    ASSERT_EQ(before == queue.end(), model.lower_bound(near) == model.begin());
    ASSERT_TRUE(before == queue.end() || (*before).first == std::prev(model.lower_bound(near))->first);
    if (model.empty()) continue;
    ASSERT_EQ(queue.first_number(), model.begin()->first);
    ASSERT_EQ(queue.front(), model.begin()->second);
  }
}

TEST(NumberedQueue, TakesNumbersThatAreFarApart) {
  NumberedQueue<int> queue;
  queue.insert(UINT64_MAX, 3);
  queue.insert(0, 1);
  queue.insert(std::uint64_t{1} << 40, 2);
  EXPECT_EQ(pairs_from(queue, 1), (NumberedPairs{{std::uint64_t{1} << 40, 2}, {UINT64_MAX, 3}}));
  EXPECT_FALSE(queue.contains(UINT64_MAX - 1));
}

TEST(NumberedQueue, ReleasesAnErasedItemAtOnce) {
  NumberedQueue<std::shared_ptr<int>> queue;
  const auto item = std::make_shared<int>(1);
  for (std::uint64_t number = 1; number <= 3; ++number) queue.insert(number, item);
  queue.erase(2);
  EXPECT_EQ(item.use_count(), 3);
}

}  // namespace
}  // namespace zraft
