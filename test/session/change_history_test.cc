// SPDX-License-Identifier: Apache-2.0
//
// The history of changes, compared with a list of all of them.
#include "zraft/session/change_history.h"

#include <gtest/gtest.h>

#include <map>

#include "zraft/base/random.h"

namespace zraft::session {
namespace {

using Entries = std::map<raft::Index, std::vector<node::Change>>;

void add(ChangeHistory& history, raft::Index index, const std::vector<node::Change>& changes) {
  const auto shared = std::make_shared<const std::vector<node::Change>>(changes);
  EXPECT_EQ(index.value % 2 == 0 ? history.add(index, changes) : history.add({.index = index, .changes = shared}),
            counted_size(changes));
}

Entries entries_after(const ChangeHistory& history, raft::Index after, BytesView prefix = {}) {
  Entries found;
  history.read(
      after, [prefix](BytesView key) { return key.starts_with(prefix); },
      [&found](const Changed& entry) { return found.emplace(entry.index, *entry.changes).second; });
  return found;
}

TEST(ChangeHistory, KeepsTheNewestEntriesWholeAndUsesMostOfItsLimit) {
  constexpr std::size_t bytes_max = 100'000;
  ChangeHistory history(bytes_max, {});
  Entries all;
  Random random(7);
  for (raft::Index index{1}; index < raft::Index{3'000}; index = index + 1 + random.below(2)) {
    for (std::uint64_t count = 1 + random.below(3); count > 0; --count) {
      all[index].push_back({.key = std::to_string(random.below(100)), .event = Bytes(random.below(500), 'e')});
    }
    add(history, index, all[index]);
    if (!random.chance(50'000)) continue;
    const Entries kept(all.upper_bound(history.known_from()), all.end());
    ASSERT_EQ(entries_after(history, history.known_from()), kept);
    ASSERT_EQ(entries_after(history, index - 1), (Entries{{index, all[index]}}));
    std::size_t bytes = 0;
    for (const auto& [at, changes] : kept) bytes += counted_size(changes);
    ASSERT_LE(bytes, bytes_max);
    ASSERT_TRUE(kept.size() == all.size() || bytes > bytes_max / 100 * 95) << bytes;
  }
  EXPECT_GT(history.known_from(), raft::Index{});
}

TEST(ChangeHistory, UnpacksOnlyTheWantedChanges) {
  ChangeHistory history(100'000, {});
  add(history, {1}, {{.key = "a1", .event = ""}, {.key = "b", .event = "x"}, {.key = "a2", .event = "y"}});
  add(history, {2}, {{.key = "b", .event = "z"}});
  EXPECT_EQ(entries_after(history, {}, "a"), (Entries{{{1}, {{"a1", ""}, {"a2", "y"}}}}));
}

TEST(ChangeHistory, BeginsAfterAnEntryThatExceedsItsLimit) {
  ChangeHistory history(1'000, {});
  add(history, {1}, {{.key = "a", .event = "x"}});
  add(history, {2}, {{.key = "a", .event = Bytes(1'000, 'x')}});
  add(history, {3}, {{.key = "a", .event = "y"}});
  EXPECT_EQ(history.known_from(), raft::Index{2});
  EXPECT_EQ(entries_after(history, {}), (Entries{{{3}, {{"a", "y"}}}}));
}

}  // namespace
}  // namespace zraft::session
