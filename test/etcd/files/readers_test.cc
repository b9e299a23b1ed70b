// SPDX-License-Identifier: Apache-2.0
//
// The readers of etcd's database and WAL, on bytes in memory.
#include <gtest/gtest.h>

#include "test/etcd/files/samples.h"
#include "test/machines/memory_snapshot.h"
#include "zraft/base/digest.h"
#include "zraft/base/versions.h"
#include "zraft/etcd/files/database.h"
#include "zraft/etcd/files/wal_reader.h"
#include "zraft/machines/files/store_snapshot.h"
#include "zraft/machines/rules/revision_rules.h"
#include "zraft/machines/store/value_reader.h"
#include "zraft/raft/record.h"

namespace zraft::etcd {
namespace {

using machines::MemoryStore;
using test::DatabaseSample;
using test::WalSample;

// Imports the database `file`, and returns the store as a member would restore it. Also checks the size estimates.
Result<MemoryStore> imported(const Bytes& file, std::uint64_t quota = 0) {
  const Result<Database> database = Database::open(input_of("db", file));
  if (!database) return fail(database);
  Result<machines::StoreImport> store = database->load();
  if (!store) return fail(store);
  test::MemorySnapshotWriter writer;
  EXPECT_TRUE(std::move(*store).finish(quota).write(writer));
  test::MemorySnapshotReader reader(writer.files);
  Result<MemoryStore> restored = machines::restore_store(reader);
  const std::uint64_t used = restored.value().usage().data_bytes + restored->usage().history_bytes;
  const StoreSize size = database->store_size().value();
  EXPECT_GE(size.bytes, used);
  EXPECT_LE(size.bytes, used + used / 10 + 512);
  const std::uint64_t memory = restored->contents().data_memory() + restored->values().history_memory();
  EXPECT_GE(size.memory, memory);
  EXPECT_LE(size.memory, memory + memory / 10 + 512);
  EXPECT_GE(database->database_bytes().value(), restored->values().database_bytes());
  EXPECT_LT(database->database_bytes().value(), file.size());
  return restored;
}

// "REVISION KEY=VALUE CREATED/VERSION <PREVIOUS" for each change.
std::vector<std::string> changes_in(const MemoryStore& store) {
  const kv::ReadChanges query{.from = store.compacted(), .keys = kv::KeyRange::of_prefix(""), .wants_previous = true};
  machines::ValueReader values;
  const auto answer = kv::decode_revision_answer(
      machines::answer_revision_query(store, values, encode(kv::RevisionQuery(query)))->result);
  std::vector<std::string> lines;
  for (const kv::ChangeOfKey& change : std::get<kv::Changes>(*answer).changes) {
    const kv::MvccKeyValue& now = change.now;
    std::string line = std::to_string(now.mod_revision.value) + " " + now.key;
    if (!change.is_deletion) {
      line += "=" + now.value + " " + std::to_string(now.create_revision.value) + "/" + std::to_string(now.writes);
    }
    lines.push_back(change.previous ? line + " <" + change.previous->value : line);
  }
  return lines;
}

TEST(EtcdDatabase, KeepsTheChangesOfTheCompactedRevisionWithoutTheirPast) {
  DatabaseSample sample;
  sample.put(3, "old", "a", 2, 2, 7);
  sample.put(9, "often", "b", 4, 5);
  sample.erase(9, "gone");
  sample.put(9, "new", "c", 9, 1);
  sample.put(10, "old", "d", 2, 3, 7);
  sample.erase(11, "often");
  sample.grant(7, 60);
  sample.set_compacted(9);
  const MemoryStore store = imported(sample.bytes()).value();
  EXPECT_EQ(store.compacted(), 9);
  EXPECT_EQ(store.revision(), 11);
  EXPECT_EQ(changes_in(store),
            (std::vector<std::string>{"9 often=b 4/5", "9 gone", "9 new=c 9/1", "10 old=d 2/3 <a", "11 often <b"}));
  EXPECT_EQ(store.owned_by(kv::owner_of_lease(7)).value(), std::vector<Bytes>{"old"});
  EXPECT_EQ(store.leases().find(7).value().seconds, 60);
}

TEST(EtcdDatabase, FinishesTheCompactionOfABumpedRevision) {
  DatabaseSample sample;
  for (int revision = 2; revision < 300; ++revision) sample.put(revision, "often", Bytes(100, 'v'), 2, revision - 1);
  sample.put(300, "gone", "a", 300, 1);
  sample.erase(301, "gone");
  sample.buckets["key"][sample.next_key(5000)] = "";
  sample.set_compacted(5000, false);
  const MemoryStore store = imported(sample.bytes()).value();
  EXPECT_EQ(store.revision(), 5000);
  EXPECT_EQ(store.compacted(), 5000);
  ASSERT_EQ(store.values().now().size(), 1U);
  EXPECT_EQ(store.values().now().find("often")->writes(), 298U);
}

TEST(EtcdDatabase, GetsARetentionOnlyIfTheDefaultWouldDropItsHistory) {
  DatabaseSample sample;
  for (int revision = 2; revision < 100; ++revision) sample.put(revision, "k", Bytes(10'000, 'v'), 2, revision - 1);
  for (const std::uint64_t quota : {2U << 20, 8U << 20}) {
    MemoryStore store = imported(sample.bytes(), quota).value();
    store.begin_entry({.index = {10}, .time = {}, .version = versions::newest});
    store.forget(ClusterTime{Duration::seconds(100'000).ns}, SIZE_MAX);
    EXPECT_EQ(store.compacted(), -1);
    EXPECT_EQ(store.quota().settings().retention.by == kv::Retention::By::size, quota == 2U << 20);
  }
}

// Returns a database with large values before, at and after the compacted revision. One has a lease, and one has a
// lease with a negative id.
DatabaseSample with_large_values() {
  DatabaseSample sample;
  sample.put(3, "old", Bytes(5000, 'a'), 2, 2);
  sample.put(9, "first", Bytes(257, 'b'), 9, 1, 7);
  sample.put(10, "later", Bytes(9000, 'c'), 10, 1, -7);
  sample.set_compacted(9);
  return sample;
}

TEST(EtcdDatabase, IsLittleLargerThanItsValuesOfAnySize) {
  for (const std::size_t size : {1'400U, 2'100U, 4'096U, 8'200U, 100'000U}) {
    DatabaseSample sample;
    for (int key = 2; key < 202; ++key) sample.put(key, std::to_string(key), Bytes(size, 'v'), key, 1);
    const Bytes file = sample.bytes();
    EXPECT_LT(file.size(), 200 * size * 5 / 4) << size;
    EXPECT_EQ(imported(file).value().values().now().size(), 200U);
  }
}

TEST(EtcdDatabase, LeavesLargeValuesInItsFile) {
  const Bytes file = with_large_values().bytes();
  const machines::StoreImport import = Database::open(input_of("db", file))->load().value();
  const MemoryStore restored = imported(file).value();
  EXPECT_EQ(restored.contents().digest(), import.store().contents().digest());
  for (const auto& [key, value] : {std::pair("old", Bytes(5000, 'a')), std::pair("first", Bytes(257, 'b')),
                                   std::pair("later", Bytes(9000, 'c'))}) {
    const machines::LargeValue& large = *import.store().values().now().find(key)->large();
    EXPECT_TRUE(std::holds_alternative<machines::ValuePlace>(large.find())) << key;
    EXPECT_EQ(large.head(), checksum_of_some(key, value));
    EXPECT_EQ(machines::ValueReader().read(restored.values().now().find(key)->view()).value().bytes, value);
  }
}

TEST(EtcdDatabase, AValueThatChangesAfterTheLoadEndsTheImport) {
  Bytes file = with_large_values().bytes();
  machines::StoreImport import = Database::open(input_of("db", file))->load().value();
  file[file.find("cccc")] = 'x';
  test::MemorySnapshotWriter writer;
  const Error changed{Code::corrupt, "a value in db has changed between two reads"};
  EXPECT_EQ(std::move(import).finish(0).write(writer).error(), changed);
}

TEST(EtcdDatabase, AValueThatCannotBeReadDecidesNoTransaction) {
  const Bytes bytes = with_large_values().bytes();
  Input file = input_of("db", bytes);
  bool is_broken = false;
  file.read = [&is_broken, read = file.read](std::uint64_t offset, std::size_t length) {
    return is_broken ? fail(Code::io, "broken") : read(offset, length);
  };
  machines::StoreImport import = Database::open(file)->load().value();
  is_broken = true;
  kv::Txn rewrite;
  rewrite.then.push_back({kv::PutOperation{.key = "old", .keeps_value = true}});
  EXPECT_EQ(import.apply(rewrite).error().text, "broken");
}

TEST(EtcdDatabase, RefusesAHistoryWithAGap) {
  DatabaseSample sample;
  sample.put(2, "k", "a", 2, 1);
  sample.put(4, "k", "c", 2, 3);
  EXPECT_EQ(imported(sample.bytes()).error().text,
            "db is damaged: its revision 4 is invalid, or does not follow from the revisions before it");
}

TEST(EtcdDatabase, NeedsOneIntactHeadPageAndAllOtherPages) {
  DatabaseSample sample;
  sample.put(2, "k", "a", 2, 1);
  Bytes bytes = sample.bytes();
  EXPECT_EQ(imported(bytes.substr(0, bytes.size() - 1)).error().text, "db is damaged: its end is missing");
  bytes[40] ^= 1;
  EXPECT_EQ(imported(bytes).value().revision(), 2);
  bytes[bolt::page_size + 40] ^= 1;
  EXPECT_EQ(imported(bytes).error().text, "db is damaged: it has no intact head page");
}

TEST(EtcdDatabase, RefusesABranchThatContainsItself) {
  DatabaseSample sample;
  sample.put(2, "a", Bytes(3900, 'v'), 2, 1);
  sample.put(3, "b", Bytes(3900, 'v'), 3, 1);
  Bytes bytes = sample.bytes();
  bytes[6 * bolt::page_size + 24] = 6;  // page 6 is the branch after two leaves; make it its own first child
  EXPECT_EQ(imported(bytes).error().text, "db is damaged: its page 6 is invalid");
}

// The data of the entries, or the error.
std::string entries_in(const std::vector<Bytes>& segments, std::uint64_t after = 0) {
  std::vector<Input> files;
  files.reserve(segments.size());
  for (const Bytes& segment : segments) files.push_back(input_of("wal", segment));
  const Result<WalReader> wal = WalReader::open(std::move(files));
  if (!wal) return std::string(name_of(wal.error().code));
  std::string all;
  const Result<> read = wal->visit_after({after}, [&all](const etcdfiles::Entry& entry) -> Result<> {
    all += entry.data().front();
    return {};
  });
  return read ? all : read.error().text;
}

TEST(EtcdWal, LaterEntriesReplaceEarlierOnesAcrossSegments) {
  WalSample wal;
  for (const std::uint64_t index : {1U, 2U, 3U, 4U}) wal.entry(1, index, "a");
  wal.entry(2, 4, "b");
  wal.entry(2, 5, "b");
  wal.cut();
  wal.entry(3, 3, "c");
  wal.entry(3, 4, "d");
  EXPECT_EQ(entries_in(wal.segments), "aacd");
  EXPECT_EQ(entries_in({wal.segments[1]}, 2), "cd");
  EXPECT_EQ(entries_in({wal.segments[1]}, 1), "the WAL that ends with wal is damaged: it lacks the entry 2");
}

TEST(EtcdWal, ASnapshotOfTheLeaderReplacesTheLogOnceItIsCommitted) {
  WalSample wal;
  for (const std::uint64_t index : {1U, 2U, 3U, 4U}) wal.entry(1, index, "a");
  wal.snapshot(2, 3);
  EXPECT_EQ(entries_in(wal.segments, 3), "a");
  wal.commit(3);
  EXPECT_EQ(entries_in(wal.segments, 3), "");
  wal.entry(2, 4, "b");
  EXPECT_EQ(entries_in(wal.segments, 3), "b");
}

TEST(EtcdWal, OnlyTheLastWriteMayBeTorn) {
  WalSample wal;
  wal.entry(1, 1, "a");
  const std::size_t begin = wal.segments[0].size();
  wal.entry(1, 2, Bytes(2000, 'b'));
  for (std::size_t size = begin; size < wal.segments[0].size() - 8; size += 7) {
    EXPECT_EQ(entries_in({wal.segments[0].substr(0, size)}), "a") << size;
  }
  Bytes flipped = wal.segments[0];
  flipped[600] ^= 1;
  EXPECT_EQ(entries_in({flipped}), "corrupt");
  wal.segments[0].replace(512, 512, 512, '\0');
  EXPECT_EQ(entries_in({wal.segments[0] + Bytes(4096, '\0')}), "a");
  WalSample continued = wal;
  continued.cut();
  EXPECT_EQ(entries_in(continued.segments), "corrupt");
  for (const std::uint64_t index : {3U, 4U}) {
    wal.commit(index - 1);
    wal.entry(1, index, "c");
  }
  EXPECT_EQ(entries_in(wal.segments), "corrupt");
}

TEST(EtcdWal, RefusesAMissingSegment) {
  WalSample wal;
  for (const std::uint64_t term : {1U, 2U}) {
    wal.entry(term, 1, "a");
    wal.cut();
  }
  EXPECT_EQ(entries_in(wal.segments), "a");
  EXPECT_EQ(entries_in({wal.segments[0], wal.segments[2]}), "corrupt");
}

}  // namespace
}  // namespace zraft::etcd
