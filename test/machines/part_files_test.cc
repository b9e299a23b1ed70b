// SPDX-License-Identifier: Apache-2.0
//
// Snapshots in parts: which parts they share, which they write again, and that each restores the store that wrote it.
#include "zraft/machines/files/part_files.h"

#include <gtest/gtest.h>

#include <string>

#include "test/machines/memory_snapshot.h"
#include "test/seeds.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/base/random.h"
#include "zraft/base/versions.h"
#include "zraft/machines/files/part_plan.h"
#include "zraft/machines/files/store_snapshot.h"

namespace zraft::machines {
namespace {

using zraft::test::MemorySnapshotReader;
using zraft::test::MemorySnapshotWriter;
using zraft::test::SnapshotFiles;

Result<MemoryStore> restored(const SnapshotFiles& files) {
  MemorySnapshotReader reader(files);
  return restore_store(reader);
}

SnapshotFiles written_alone(MemoryStore& store) {
  MemorySnapshotWriter writer;
  EXPECT_TRUE(snapshot_of_store(store)(writer).has_value());
  return writer.files;
}

std::size_t bytes_of(const SnapshotFiles& files) {
  std::size_t bytes = 0;
  for (const auto& [name, content] : files) bytes += content.size();
  return bytes;
}

std::string name_of(std::uint64_t first, std::uint64_t last, std::uint64_t records) {
  return PartName{.first = first, .last = last, .records = records}.text();
}

class PartFiles : public testing::Test {
 protected:
  void begin_entry() {
    store_.begin_entry({.index = {++index_}, .time = {}, .version = version_});
    store_.begin_change({index_});
  }
  void put_in_entry(BytesView key, BytesView value, std::uint64_t owner = 0) {
    ASSERT_TRUE(store_.put({.key = key, .value = value, .owner = owner}, nullptr).has_value());
  }
  void put(BytesView key, std::size_t value_bytes = 100) {
    begin_entry();
    put_in_entry(key, Bytes(value_bytes, static_cast<char>('a' + index_ % 26)));
  }
  void put_keys(int first, int end) {
    for (int key = first; key < end; ++key) put(std::to_string(key));
  }
  void erase(BytesView key) {
    begin_entry();
    ASSERT_TRUE(store_.erase(key).has_value());
  }
  void begin_history() {
    begin_entry();
    store_.begin_history({index_});
  }

  // Writes a snapshot that may share the parts of the one before, and checks it. Returns the bytes that it wrote.
  std::size_t save() {
    MemorySnapshotWriter writer;
    writer.earlier = files_;
    writer.may_share = may_share_;
    EXPECT_TRUE(snapshot_of_store(store_, part_bytes_)(writer).has_value());
    files_ = writer.files;
    Result<MemoryStore> read = restored(files_);
    EXPECT_TRUE(read.has_value()) << read.error().text;
    if (read) {
      EXPECT_EQ(read->contents().digest(), store_.contents().digest());
      EXPECT_TRUE(written_alone(*read) == written_alone(store_));
    }
    return bytes_of(files_) - writer.shared_bytes;
  }

  MemoryStore store_;
  std::uint16_t version_ = versions::v10;
  std::uint64_t index_ = 0;
  std::size_t part_bytes_ = 1200;  // a part holds ten keys
  bool may_share_ = true;
  SnapshotFiles files_;
};

TEST_F(PartFiles, AreWrittenOnlyWhenTheGroupHasTheirVersion) {
  version_ = versions::v5;
  put("a");
  save();
  EXPECT_TRUE(files_.contains("kv") && files_.size() == 1);
  version_ = versions::v10;
  put("b");
  save();
  EXPECT_TRUE(files_.contains(name_of(1, 2, 2)) && !files_.contains("kv"));
}

TEST_F(PartFiles, AreSharedAlthoughSomeOfTheirKeysAreReplacedOrDeleted) {
  put_keys(0, 100);
  const std::size_t all = save();
  put("5");
  erase("50");
  EXPECT_LT(save(), all / 20);
}

TEST_F(PartFiles, HoldEachChangeOfAHistoryOnce) {
  begin_history();
  std::size_t written = 0;
  for (int round = 0; round < 10; ++round) {
    for (int change = 0; change < 10; ++change) put("key", 1000);
    written += save();
  }
  EXPECT_LT(written, 110'000U);
  store_.values().compact(95);
  EXPECT_LT(save(), 300U);
  EXPECT_LT(bytes_of(files_), 12'000U) << "compacted parts are gone";
}

TEST_F(PartFiles, TellTheKeysOfOneTransactionApart) {
  part_bytes_ = 100;
  begin_entry();
  for (const char* key : {"c", "a", "b", "d"}) put_in_entry(key, Bytes(100, 'v'));
  save();
  erase("b");
  save();
  EXPECT_TRUE(files_.contains(name_of(1, 1, 4)));
}

TEST_F(PartFiles, KeepTheLastOfTwoChangesOfAKeyInOneTransaction) {
  part_bytes_ = 100;
  begin_history();
  begin_entry();
  put_in_entry("a", "first");
  ASSERT_TRUE(store_.erase("a").value());
  put_in_entry("a", Bytes(100, 'v'), 7);
  save();
  put("b");
  store_.values().compact(3);
  save();
  EXPECT_TRUE(files_.contains(name_of(2, 2, 3)));
}

TEST_F(PartFiles, DoNotBecomeChangesWhenAnEmptyStoreBeginsItsHistory) {
  put("a");
  save();
  erase("a");
  begin_history();
  put("b");
  save();
  EXPECT_FALSE(files_.contains(name_of(1, 1, 1)));
}

TEST_F(PartFiles, AreWrittenAgainBeforeTheSnapshotIsHalfAsLargeAgainAsTheStore) {
  put_keys(0, 200);
  const std::size_t all = save();
  Random random(1);
  std::size_t written = 0;
  for (int round = 0; round < 50; ++round) {
    for (int change = 0; change < 20; ++change) put(std::to_string(random.below(200)));
    written += save();
    EXPECT_LT(bytes_of(files_), all * 17 / 10);  // with the table and the headers
  }
  EXPECT_LT(written, 50 * all / 3);
}

TEST_F(PartFiles, AreWrittenAgainIfListingTheirKeysSavesLittle) {
  for (char key = 'a'; key < 'f'; ++key) put(Bytes(100, key), 1);
  save();
  erase(Bytes(100, 'c'));
  save();
  EXPECT_TRUE(files_.contains(name_of(1, 5, 4)));
}

TEST_F(PartFiles, StayFewIfEachSnapshotAddsOneKey) {
  part_bytes_ = std::size_t{1} << 20;
  std::size_t written = 0;
  for (int key = 0; key < 200; ++key) {
    put(std::to_string(key), 1000);
    written += save();
    EXPECT_LE(files_.size(), 10U);
  }
  EXPECT_LT(written, 10 * bytes_of(files_));
}

TEST_F(PartFiles, AreWrittenAgainIfTheyCannotBeShared) {
  put_keys(0, 50);
  const std::size_t all = save();
  may_share_ = false;
  put("5");
  EXPECT_GE(save(), all * 9 / 10);
}

// A manifest has these checksums, and a member that fetches a snapshot recognises its own parts by them.
TEST_F(PartFiles, HaveChecksumsThatDependOnTheirData) {
  put("a");
  save();
  const Bytes first = files_.at(name_of(1, 1, 1));
  store_ = MemoryStore();
  index_ = 0;
  files_.clear();
  put("b");
  save();
  EXPECT_NE(crc32c(files_.at(name_of(1, 1, 1))), crc32c(first));
}

TEST_F(PartFiles, ReadToAnEqualStoreAfterRandomChanges) {
  for (std::uint64_t seed = 0; seed < 40; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    store_ = MemoryStore();
    files_.clear();
    part_bytes_ = std::size_t{16} << random.below(10);
    for (int step = 0; step < 400; ++step) {
      begin_entry();
      if (random.below(300) == 0) store_.begin_history({index_});
      for (std::uint64_t changes = random.below(4); changes > 0; --changes) {
        const std::string key = std::to_string(random.below(2 + seed));
        random.below(4) == 0 ? static_cast<void>(store_.erase(key))
                             : put_in_entry(key, Bytes(random.below(80), static_cast<char>(step)), random.below(3));
      }
      const kv::Revision wanted = store_.revision() - static_cast<std::int64_t>(random.below(30));
      if (store_.values().has_history() && wanted > store_.compacted() && random.below(20) == 0) {
        store_.values().compact(wanted);
      }
      store_.values().free_compacted(random.below(4));
      if (random.below(10) != 0) continue;
      save();
      ASSERT_FALSE(HasFailure());
      if (random.below(4) == 0) store_ = restored(files_).value();
    }
  }
}

class SomePartFiles : public PartFiles {
 protected:
  // Returns the files of a second snapshot, after some keys of the first snapshot were changed or deleted.
  const SnapshotFiles& some_files(bool has_history) {
    store_ = MemoryStore();
    index_ = 0;
    files_.clear();
    part_bytes_ = 100;
    for (const char* key : {"a", "b", "c"}) put(key, 20);
    if (has_history) begin_history();
    save();
    put("b", 20);
    erase("c");
    put("d", 20);
    if (has_history) store_.values().compact(6);
    save();
    return files_;
  }
};

TEST_F(SomePartFiles, AreRefusedAfterEachTruncationAndEachChangedByte) {
  for (const bool has_history : {false, true}) {
    const SnapshotFiles intact = some_files(has_history);
    for (const auto& [name, content] : intact) {
      if (name == settings_file_name) continue;
      SnapshotFiles files = intact;
      for (std::size_t at = 0; at < content.size(); ++at) {
        files[name] = content.substr(0, at);
        EXPECT_FALSE(restored(files).has_value()) << name << " " << at;
        files[name] = content;
        files[name][at] = static_cast<char>(content[at] ^ 1);
        EXPECT_FALSE(restored(files).has_value()) << name << " " << at;
      }
      files[name] = content + "x";
      EXPECT_FALSE(restored(files).has_value()) << name;
      files.erase(name);
      EXPECT_EQ(restored(files).error().code, Code::corrupt) << name;
    }
  }
}

TEST_F(SomePartFiles, AreTheCorpusOfTheFuzzer) {
  const auto seed_of = [this](bool has_history) {
    Bytes seed;
    for (const auto& [name, content] : some_files(has_history)) {
      Encoder(seed).bytes(name);
      Encoder(seed).bytes(content);
    }
    return seed;
  };
  zraft::test::expect_seeds("part_files", {{"keys", seed_of(false)}, {"history", seed_of(true)}});
}

}  // namespace
}  // namespace zraft::machines
