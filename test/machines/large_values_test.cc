// SPDX-License-Identifier: Apache-2.0
//
// The backend `memory` keeps a large value in the buffer of its log entry. This must affect only its use of memory.
#include <gtest/gtest.h>

#include <memory>

#include "zraft/kv/messages.h"
#include "zraft/kv/put_view.h"
#include "zraft/kv/revisions.h"
#include "zraft/machines/memory_kv.h"

namespace zraft::machines {
namespace {

// Returns the buffer of the command, which only the store can keep alive.
std::weak_ptr<const void> apply_from_buffer(MemoryKv& store, std::uint64_t index, const kv::Command& command) {
  const auto bytes = std::make_shared<const Bytes>(kv::encode(command));
  store.apply({.index = {index}, .time = {}, .data = *bytes, .buffer = bytes});
  return bytes;
}

Bytes varied_value() {
  Bytes value(5'000, '\0');
  for (std::size_t at = 0; at < value.size(); ++at) value[at] = static_cast<char>(at * 7 % 251);
  return value;
}

TEST(LargeValues, GiveTheSameAnswersAndDigestsAsCopies) {
  for (const std::size_t key_size : {1U, 255U, 256U, 257U}) {
    const kv::Put put{Bytes(key_size, 'k'), varied_value()};
    MemoryKv sharing;
    EXPECT_FALSE(apply_from_buffer(sharing, 1, put).expired());
    MemoryKv copying;
    copying.apply({.index = {1}, .time = {}, .data = kv::encode(kv::Command(put))});
    const Bytes get = kv::encode(kv::Query(kv::Get{put.key}));
    EXPECT_EQ(sharing.query(get)->result, copying.query(get)->result);
    EXPECT_EQ(sharing.state_digest(), copying.state_digest()) << key_size;
  }
}

TEST(LargeValues, AreFreedWhenNeitherTheStoreNorASnapshotHasThem) {
  MemoryKv store;
  const auto first = apply_from_buffer(store, 1, kv::Put{"k", varied_value()});
  const auto second = apply_from_buffer(store, 2, kv::Put{"k", varied_value()});
  EXPECT_TRUE(first.expired());
  {
    const auto snapshot = store.snapshot();
    apply_from_buffer(store, 3, kv::Delete{"k"});
    EXPECT_FALSE(second.expired());
  }
  EXPECT_TRUE(second.expired());
}

TEST(LargeValues, AreCopiedIfMuchElseIsInTheirCommand) {
  MemoryKv store;
  EXPECT_TRUE(apply_from_buffer(store, 1, kv::Put{Bytes(4'000, 'k'), varied_value()}).expired());
  EXPECT_TRUE(apply_from_buffer(store, 2, kv::Transaction().put("a", varied_value()).put("b", "")).expired());
}

Bytes command_of(const kv::PutOperation& put, std::vector<kv::Operation> otherwise = {}) {
  return kv::encode(kv::RevisionCommand(kv::Txn{.then = {{put}}, .otherwise = std::move(otherwise)}));
}

// The second command has a branch that is never taken, so it misses the fast path and its value is copied.
TEST(LargeValues, OfAPlainPutWithRevisionsAreSharedAndChangeNoResult) {
  const kv::PutOperation put{.key = "k", .value = varied_value()};
  MemoryKv sharing;
  MemoryKv copying;
  for (std::uint64_t index = 2; index < 5; ++index) {
    const auto plain = std::make_shared<const Bytes>(command_of(put));
    const auto other = std::make_shared<const Bytes>(command_of(put, {{put}}));
    const node::Applied found = sharing.apply({.index = {index}, .time = {}, .data = *plain, .buffer = plain});
    const node::Applied expected = copying.apply({.index = {index}, .time = {}, .data = *other, .buffer = other});
    EXPECT_EQ(plain.use_count(), 2);
    EXPECT_EQ(other.use_count(), 1);
    EXPECT_EQ(found.result, expected.result);
    EXPECT_EQ(found.changes, expected.changes);
    EXPECT_EQ(sharing.state_digest(), copying.state_digest());
  }
}

TEST(LargeValues, OnlyAnExactPutWithoutOptionsIsPlain) {
  const Bytes plain = command_of({.key = "k", .value = "v"});
  ASSERT_TRUE(kv::view_put(plain));
  EXPECT_FALSE(kv::view_put(plain + '\0'));
  for (std::size_t size = 0; size < plain.size(); ++size) EXPECT_FALSE(kv::view_put(plain.substr(0, size)));
  for (std::size_t at = 0; at < plain.size(); ++at) {
    Bytes changed = plain;
    changed[at] ^= 1;
    EXPECT_EQ(kv::view_put(changed).has_value(), plain[at] == 'k' || plain[at] == 'v') << at;
  }
}

}  // namespace
}  // namespace zraft::machines
