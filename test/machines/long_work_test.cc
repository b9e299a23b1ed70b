// SPDX-License-Identifier: Apache-2.0
//
// Large ranges: counts at every revision, changes of one revision in several pages, which requests are too long for the
// loop, and reads of a frozen store.
#include <gtest/gtest.h>

#include <string>
#include <thread>

#include "test/machines/member.h"
#include "zraft/base/random.h"
#include "zraft/node/large_state.h"

namespace zraft::machines::test {
namespace {

Bytes key_number(std::uint64_t number) { return "key" + std::to_string(10'000 + number); }

class LargeStore : public testing::Test {
 protected:
  static constexpr std::int64_t keys = 3'000;

  LargeStore() {
    member_.apply(RevisionCommand(GrantLease{.lease = 7, .seconds = 10}));
    for (std::uint64_t number = 0; number < keys; ++number) member_.run(put(key_number(number), "old", 7));
  }
  [[nodiscard]] bool is_long(const RangeOperation& range, std::size_t times = 1) const {
    return work_.is_long_query(encode(RevisionQuery(Txn{.then = std::vector<Operation>(times, {range})})));
  }
  [[nodiscard]] bool is_long(const RevisionCommand& command) const { return work_.is_long_command(encode(command)); }

  Member member_{Revisions::counted, {.steps_on_loop_max = 2'000}};
  node::LargeState& work_ = *member_.machine.large_state();
};

TEST_F(LargeStore, CountsAsManyKeysAsItReadsAtEveryRevision) {
  Random random(1);
  const auto draw_range = [&random](std::uint64_t length_max) {
    const std::uint64_t first = random.below(keys + 500);
    return KeyRange{.key = key_number(first), .end = key_number(first + random.below(length_max))};
  };
  for (int step = 0; step < 600; ++step) {
    member_.run(random.below(5) == 0 ? erase(draw_range(70)) : put(draw_range(1).key, "new"));
    const StoreStatus status = member_.status();
    if (step % 200 == 199) member_.apply(RevisionCommand(Compact{status.revision - 150}));
    const Revision lowest = std::max<Revision>(member_.status().compacted, keys - 200);
    RangeOperation range{.keys = draw_range(600), .revision = random.between(lowest.value, status.revision.value)};
    if (step % 50 == 0) range.keys.end = no_end;
    const RangeResult result = member_.read(range);
    ASSERT_EQ(result.count, std::ssize(result.items)) << step;
  }
}

TEST_F(LargeStore, GivesTheChangesOfOneRevisionInPages) {
  ReadChanges query{.from = member_.run(erase(all)).revision, .keys = all, .page_bytes = 10'000};
  member_.run(put("last", ""));
  const std::vector<ChangeOfKey> whole = std::get<Changes>(member_.ask(query)).changes;
  ASSERT_EQ(whole.size(), keys);
  std::vector<ChangeOfKey> pages;
  for (query.passed = 0; query.from <= member_.status().revision;) {
    const auto page = std::get<Changes>(member_.ask(query));
    ASSERT_LT(page.changes.size(), 200U);
    pages.insert(pages.end(), page.changes.begin(), page.changes.end());
    query.from = page.next;
    query.passed = page.passed;
  }
  EXPECT_EQ(pages.back().now.key, "last");
  pages.pop_back();
  EXPECT_EQ(pages, whole);
}

TEST_F(LargeStore, KnowsWhichReadsAreLong) {
  const Revision old = member_.status().revision;
  member_.run(put("probe", ""));
  EXPECT_TRUE(is_long({.keys = all}));
  EXPECT_FALSE(is_long({.keys = all, .only_count = true}, 128));
  EXPECT_FALSE(is_long({.keys = all, .revision = old, .limit = 500}));
  EXPECT_TRUE(is_long({.keys = all, .limit = 500}, 5));
  EXPECT_TRUE(is_long({.keys = all, .limit = 1, .sorted_by = RangeOperation::SortedBy::mod_revision}));
  EXPECT_TRUE(is_long({.keys = all, .limit = 1, .min_mod_revision = old}));
  EXPECT_TRUE(is_long({.keys = all, .revision = 2, .only_count = true}));
  EXPECT_TRUE(work_.is_long_query(encode(RevisionQuery(ReadLease{.lease = 7, .wants_keys = true}))));
  member_.run(erase(all));
  EXPECT_TRUE(is_long({.keys = all, .revision = old, .limit = 1})) << "deleted keys take time too";
}

TEST_F(LargeStore, KnowsWhichWritesAreLong) {
  EXPECT_FALSE(is_long(put("a", "b")));
  EXPECT_FALSE(is_long(erase({.key = key_number(0), .end = key_number(100)})));
  EXPECT_TRUE(is_long(erase(all)));
  EXPECT_TRUE(is_long(Txn{.otherwise = {{erase(all)}}}));
  EXPECT_TRUE(is_long(Txn{.comparisons = {{.keys = all}}}));
  EXPECT_TRUE(is_long(RevokeLease{7}));
  EXPECT_TRUE(is_long(EndLeases{{{.lease = 7}}}));
  EXPECT_FALSE(is_long(RevokeLease{8}));
  Transaction native;
  for (std::uint64_t number = 0; number < 300; ++number) native.remove(key_number(number));
  EXPECT_TRUE(work_.is_long_command(encode(kv::Command(native))));
  EXPECT_FALSE(work_.is_long_command(encode(kv::Command(Transaction().put("a", Bytes(9'000, 'v'))))));
  EXPECT_FALSE(work_.is_long_expiry({5}));
  for (std::uint64_t number = 0; number < 300; ++number) {
    const Bytes data = encode(kv::Command(Put{key_number(number), ""}));
    member_.machine.apply({.index = {++member_.index}, .time = {}, .data = data, .session = {5}, .is_ephemeral = true});
  }
  EXPECT_TRUE(work_.is_long_expiry({5}));
}

TEST_F(LargeStore, AFrozenReadSeesNoLaterChange) {
  const Revision old = member_.status().revision;
  for (std::uint64_t number = 0; number < keys; number += 2) member_.run(put(key_number(number), "newer"));
  const Bytes query = encode(
      RevisionQuery(Txn{.then = {{RangeOperation{.keys = all, .revision = old}}, {RangeOperation{.keys = all}}}}));
  const Bytes expected = member_.machine.query(query)->result;
  node::FrozenQuery late = work_.freeze(query);
  std::jthread reader([frozen = work_.freeze(query), &expected]() mutable { EXPECT_EQ(frozen()->result, expected); });
  member_.run(erase(all));
  member_.apply(RevisionCommand(Compact{member_.run(put("a", "")).revision}));
  EXPECT_EQ(late()->result, expected);
}

}  // namespace
}  // namespace zraft::machines::test
