// SPDX-License-Identifier: Apache-2.0
//
// The snapshot file of a store with a history: it restores an equal store, which writes the same bytes again. Damaged
// files are refused.
#include "zraft/machines/files/history_file.h"

#include <gtest/gtest.h>

#include <functional>
#include <vector>

#include "test/machines/memory_snapshot.h"
#include "test/seeds.h"
#include "zraft/machines/files/checked_file.h"
#include "zraft/machines/store/quota.h"

namespace zraft::machines {
namespace {

using zraft::test::MemorySnapshotReader;
using zraft::test::MemorySnapshotWriter;

Bytes file_of(const Contents& contents) {
  MemorySnapshotWriter writer;
  EXPECT_TRUE(write_history_file(contents.values, contents.leases.all(), writer).has_value());
  EXPECT_EQ(writer.files.size(), 1U);
  return writer.files[history_file_name];
}

Result<Contents> read_file(const Bytes& file) {
  const zraft::test::SnapshotFiles files{{history_file_name, file}};
  MemorySnapshotReader reader(files);
  return read_history_file(reader);
}

// Returns a store with keys from before the history, keys with several versions, deleted keys, a lease and a
// compaction.
Contents some_history() {
  Contents contents;
  VersionedMap& values = contents.values;
  values.begin_change(1);
  values.put("old", "v", 0);
  values.begin_history();
  values.skip_to(2);
  contents.leases.grant({.lease = 7, .seconds = 10, .renewed = 2});
  const auto write = [&](std::uint64_t index, BytesView key, BytesView value) {
    values.begin_change(index);
    Quota().forget(contents, {static_cast<std::int64_t>(index) * 1'000'000'000});
    values.put(key, value, index == 5 ? kv::owner_of_lease(7) : 0);
  };
  write(3, "a", "v1");
  write(4, "b", "v1");
  write(5, "a", "v2");
  values.compact(4);
  values.begin_change(6);
  values.erase("b");
  write(7, "b", "again");
  values.begin_change(8);
  values.erase("old");
  return contents;
}

Contents no_keys() {
  Contents contents;
  contents.values.begin_history();
  return contents;
}

TEST(HistoryFile, ReadsToAnEqualStore) {
  for (Contents (*make)() : {some_history, no_keys}) {
    const Contents values = make();
    const Bytes file = file_of(values);
    const auto read = read_file(file);
    ASSERT_TRUE(read.has_value()) << read.error().text;
    EXPECT_EQ(read->digest(), values.digest());
    EXPECT_EQ(file_of(*read), file);
  }
}

TEST(HistoryFile, RefusesEachTruncationAndEachChangedByte) {
  const Bytes file = file_of(some_history());
  for (std::size_t at = 0; at < file.size(); ++at) {
    EXPECT_FALSE(read_file(file.substr(0, at)).has_value()) << at;
    Bytes damaged = file;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    EXPECT_FALSE(read_file(damaged).has_value()) << at;
  }
  EXPECT_FALSE(read_file(file + "x").has_value());
}

// A file with correct checksums. Its store has revision 9, and the records that `add` writes.
Bytes file_with(std::int64_t compacted, std::size_t count, const std::function<void(Encoder&)>& add) {
  MemorySnapshotWriter writer;
  EXPECT_TRUE(writer.begin(history_file_name).has_value());
  CheckedWriter out(writer);
  Bytes header(history_file_magic);
  Encoder(header).u16(history_file_version);
  EXPECT_TRUE(out.append(header).has_value());
  Bytes block;
  Encoder records(block);
  records.u8(1);
  records.i64(9);
  records.i64(compacted);
  records.u64(0);
  add(records);
  EXPECT_TRUE(out.append_block(block).has_value());
  Bytes end;
  Encoder encoder(end);
  encoder.u32(0);
  encoder.u64(count + 1);
  EXPECT_TRUE(out.append_sealed(end).has_value());
  return writer.files[history_file_name];
}

// Returns a file in which one key was written at each of these versions.
Bytes file_with_changes(const std::vector<std::uint64_t>& versions) {
  return file_with(-1, versions.size(), [&versions](Encoder& records) {
    for (const std::uint64_t version : versions) {
      records.u8(5);
      records.u64(version);
      records.u64(0);
      records.bytes("k");
      records.bytes("v");
    }
  });
}

// Returns the file of a store that was compacted at revision 5, and has one key with this version.
Bytes file_with_item(std::uint64_t version) {
  return file_with(5, 1, [version](Encoder& records) {
    records.u8(4);
    for (const std::uint64_t number : {version, std::uint64_t{1}, std::uint64_t{1}, std::uint64_t{0}}) {
      records.u64(number);
    }
    records.bytes("k");
    records.bytes("v");
  });
}

TEST(HistoryFile, RefusesChangesThatAreNotInOrder) {
  EXPECT_TRUE(read_file(file_with_changes({3, 5, 9})).has_value());
  EXPECT_FALSE(read_file(file_with_changes({5, 3, 9})).has_value());
  EXPECT_FALSE(read_file(file_with_changes({3, 5, 10})).has_value()) << "after the revision of the store";
}

TEST(HistoryFile, RefusesKeysThatAreNewerThanTheChanges) {
  EXPECT_TRUE(read_file(file_with_item(4)).has_value());
  EXPECT_FALSE(read_file(file_with_item(5)).has_value());
  EXPECT_FALSE(read_file(file_with_item(std::uint64_t{1} << 63)).has_value()) << "is not a negative revision";
}

TEST(HistoryFile, TheCorpusOfTheFuzzerContainsValidFiles) {
  zraft::test::expect_seeds("history_file", {{"empty", file_of(no_keys())}, {"some", file_of(some_history())}});
}

}  // namespace
}  // namespace zraft::machines
