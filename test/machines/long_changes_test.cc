// SPDX-License-Identifier: Apache-2.0
//
// A small entry may change a large amount of data. The store must then copy neither the keys nor their changes.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "test/machines/member.h"
#include "zraft/machines/rules/evaluator.h"
#include "zraft/machines/store/versioned_map.h"
#include "zraft/node/large_state.h"

namespace zraft::machines::test {
namespace {

TEST(LongKeys, AreSharedByTheirRevisionsAndOutliveTheFirstOne) {
  const Bytes key(200, 'k');
  VersionedMap values;
  values.begin_history();
  for (std::uint64_t revision = 2; revision <= 5; ++revision) {
    values.begin_change(revision);
    revision == 4 ? values.erase(key) : values.put(key, std::to_string(revision), revision);
  }
  const char* bytes = values.find(key, 2)->key().data();
  values.visit_changes(2, [bytes](const ChangeLog::Change& change) {
    EXPECT_EQ(static_cast<const void*>(change.now->key().data()), bytes) << change.revision;
    return true;
  });
  values.compact(5);
  values.free_compacted(SIZE_MAX);
  values.free_replaced(SIZE_MAX);
  const KvItem last = values.find(key, 5)->view();
  EXPECT_EQ(last.key, key);
  EXPECT_EQ(last.value, "5");
  EXPECT_EQ(last.owner, 5U);
}

// Members of earlier releases do not share the memory of keys, and must still compute the same digest.
TEST(LongKeys, HaveTheSameDigestWhetherTheyAreSharedOrNot) {
  for (const std::size_t size : {64U, 65U, 250U, 300U}) {
    VersionedMap own;
    VersionedMap shared;
    shared.begin_history();
    for (VersionedMap* values : {&own, &shared}) {
      values->begin_change(2);
      values->put(Bytes(size, 'k'), "some value", 0);
    }
    EXPECT_EQ(own.now().digest(), shared.now().digest()) << size;
  }
}

// Two members get the same commands: `listing_` may list its changes later, and `copying_` must copy them at once.
class LongChangesTest : public testing::Test {
 protected:
  static constexpr std::size_t key_bytes = 1'000;
  static constexpr std::size_t keys = copied_changes_bytes_max / key_bytes;

  void fill(std::int64_t lease) {
    for (Member* member : {&listing_, &copying_}) {
      member->apply(RevisionCommand(GrantLease{.lease = 7, .seconds = 100}));
      for (std::size_t key = 0; key < keys; ++key) {
        member->run(put(std::to_string(key) + Bytes(key_bytes, 'k'), "", lease));
      }
    }
  }
  void expect_same_changes(const RevisionCommand& command) {
    const Bytes data = encode(command);
    const auto apply = [&data](Member& member) {
      member.begin_entry();
      return member.machine.apply({.index = {member.index}, .time = {member.time.ns}, .data = data});
    };
    const node::Applied copied = apply(copying_);
    listing_.machine.large_state()->begin_changes();
    const node::Applied applied = apply(listing_);
    const node::LongChanges changes = listing_.machine.large_state()->end_changes();
    EXPECT_EQ(applied.result, copied.result);
    EXPECT_TRUE(applied.changes.empty());
    ASSERT_TRUE(changes);

    listing_.run(erase(all));
    listing_.run(put("later", ""));
    listing_.apply(RevisionCommand(Compact{listing_.status().revision}));
    listing_.machine.large_state()->tidy();
    std::vector<node::Change> listed;
    EXPECT_TRUE(changes([&listed](BytesView key, const auto& event) {
      listed.push_back({Bytes(key), event().value()});
      return Result<>();
    }));
    EXPECT_TRUE(listed == copied.changes) << listed.size() << " instead of " << copied.changes.size();
  }

  Member listing_{Revisions::counted};
  Member copying_{Revisions::counted};
};

TEST_F(LongChangesTest, OfADeletionBetweenPuts) {
  fill(0);
  expect_same_changes(Txn{.then = {{PutOperation{.key = "a", .value = "1", .lease = 7}},
                                   {DeleteOperation{.keys = {.key = "0", .end = "a"}}},
                                   {PutOperation{.key = "b", .value = Bytes(500, 'v')}}}});
}

TEST_F(LongChangesTest, OfTheEndOfALease) {
  fill(7);
  expect_same_changes(RevokeLease{7});
}

TEST_F(LongChangesTest, OfPutsThatKeepTheirValues) {
  Txn touches;
  for (char key = 'a'; key < 'k'; ++key) {
    for (Member* member : {&listing_, &copying_}) member->run(put(Bytes(1, key), Bytes(500'000, key)));
    touches.then.push_back({PutOperation{.key = Bytes(1, key), .keeps_value = true}});
  }
  expect_same_changes(touches);
}

}  // namespace
}  // namespace zraft::machines::test
