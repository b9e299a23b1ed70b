// SPDX-License-Identifier: Apache-2.0
//
// The ranges that the feed of watches reads.
#include "zraft/etcd/group/key_cover.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "zraft/base/random.h"

namespace zraft::etcd {
namespace {

using Ranges = std::vector<kv::KeyRange>;

bool has_key(const Ranges& ranges, const Bytes& key) {
  return std::ranges::any_of(ranges, [&key](const kv::KeyRange& one) { return one.contains(key); });
}

TEST(KeyCover, JoinsRangesThatMeet) {
  KeyCover cover;
  EXPECT_TRUE(cover.add({"b", "c"}));
  EXPECT_TRUE(cover.add({"e", "f"}));
  EXPECT_FALSE(cover.add({"b1"}));
  EXPECT_FALSE(cover.add({"z", "y"})) << "it is empty";
  EXPECT_TRUE(cover.add({"c", "e"}));
  EXPECT_EQ(cover.ranges(), (Ranges{{"b", "f"}}));
}

TEST(KeyCover, JoinsTheClosestRangesWhenItIsFull) {
  KeyCover cover(2);
  for (const char* prefix : {"/a/1", "/b/", "/a/3"}) cover.add(kv::KeyRange::of_prefix(prefix));
  EXPECT_EQ(cover.ranges(), (Ranges{{"/a/1", "/a/4"}, {"/b/", "/b0"}}));
}

TEST(KeyCover, HasShortBoundsForLongKeys) {
  KeyCover cover;
  for (const Bytes& key : {Bytes(100'000, 'k'), Bytes(100'000, '\xff')}) {
    cover.add({key});
    EXPECT_TRUE(has_key(cover.ranges(), key));
  }
  for (const kv::KeyRange& one : cover.ranges()) EXPECT_LT(one.key.size() + one.end.size(), 1'000U);
}

TEST(KeyCover, NeverLosesAKeyAndTellsWhenItGrows) {
  const std::vector<Bytes> keys = {"",  Bytes(1, '\0'), "a", Bytes("a\0", 2), "aa", "ab",
                                   "b", "ba",           "c", "c\xff",         "d",  "\xff"};
  Random random(5);
  const auto any = [&] { return keys[random.next() % keys.size()]; };
  for (std::size_t round = 0; round < 500; ++round) {
    KeyCover cover(1 + round % 4);
    Ranges added;
    for (int step = 0; step < 6; ++step) {
      const Ranges before = cover.ranges();
      added.push_back({any(), step % 2 == 0 ? Bytes() : any()});
      const bool has_grown = cover.add(added.back());
      ASSERT_EQ(has_grown, cover.ranges() != before);
      ASSERT_LE(cover.ranges().size(), 1 + round % 4);
      ASSERT_TRUE(std::ranges::is_sorted(cover.ranges(), {}, &kv::KeyRange::key));
      for (const Bytes& key : keys) ASSERT_TRUE(!has_key(added, key) || has_key(cover.ranges(), key));
    }
  }
}

}  // namespace
}  // namespace zraft::etcd
