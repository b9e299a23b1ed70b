// SPDX-License-Identifier: Apache-2.0
//
// Parts that several snapshots share: when a snapshot is written, and when it is fetched.
#include <gtest/gtest.h>

#include "test/storage/manual_loop.h"
#include "test/storage/memory_files.h"
#include "test/storage/snapshots.h"

namespace zraft::test {
namespace {

class FilesWithoutLinks final : public MemoryFiles {
 public:
  using MemoryFiles::MemoryFiles;
  Result<> link(const std::string& from, const std::string& /*to*/) override {
    return fail(Code::io, from + ": link: operation not permitted");
  }
};

class SharedParts : public testing::Test {
 protected:
  // Writes `parts_` at index 9, and shares what it can.
  Result<storage::SnapshotManifest> save_again(storage::Files& files, const storage::SnapshotManifest& earlier) {
    const auto task = [this](node::SnapshotWriter& writer) -> Result<> {
      Contents rest = parts_;
      for (const node::SnapshotPart& part : writer.earlier_parts()) {
        if (writer.share(part.name)) rest.erase(part.name);
      }
      return task_of(rest)(writer);
    };
    return storage::write_snapshot(files, "peer", {10}, "memory", meta_at(3, 9), task, nullptr, earlier);
  }
  [[nodiscard]] bool is_shared(const std::string& name) const {
    return disk_.names.at("peer/snap-7-3/" + name) == disk_.names.at("peer/snap-9-3/" + name);
  }
  void damage(const std::string& path) {
    disk_.bytes(path)[5] ^= 1;
    disk_.touched(path);
  }
  // Returns one digit for each chunk that a transfer of `parts_` must fetch: the number of the chunk's file.
  std::string missing(storage::Files& files, std::uint64_t index) {
    auto incoming = storage::IncomingSnapshot::begin(files, "peer", manifest_of(meta_at(3, index), parts_));
    std::string numbers;
    for (const auto& chunk : incoming.value().missing()) numbers += std::to_string(chunk.file);
    return numbers;
  }

  MemoryDisk disk_;
  ManualLoop loop_;
  MemoryFiles files_{disk_, loop_};
  Contents parts_{{"head", "text"},
                  {"zraft.part-a", some_bytes(storage::snapshot_chunk_size + 10, 1)},
                  {"zraft.part-b", some_bytes(100, 2)}};
};

// Renames an open file instead of removing it, as NFS does.
class FilesWithOpenPart final : public MemoryFiles {
 public:
  using MemoryFiles::MemoryFiles;
  Result<> remove(const std::string& path) override {
    if (path.ends_with(".nfs1")) return fail(Code::io, "the file is busy");
    if (!path.ends_with("zraft.part-a")) return MemoryFiles::remove(path);
    return rename(path, path.substr(0, path.rfind('/')) + "/.nfs1");
  }
};

TEST_F(SharedParts, ThatAreOpenKeepNoFolderOnNfs) {
  ASSERT_TRUE(save(files_, "peer", meta_at(3, 7), parts_));
  FilesWithOpenPart remote(disk_, loop_);
  EXPECT_TRUE(storage::remove_snapshot(remote, "peer", {{3}, {7}}));
  EXPECT_TRUE(storage::find_snapshots(remote, "peer"));
  EXPECT_EQ(files_.list("peer").value(), std::vector<std::string>{".nfs1"});
  EXPECT_TRUE(storage::find_snapshots(files_, "peer"));
  EXPECT_TRUE(files_.list("peer").value().empty()) << "the next process removes what a crash has left";
}

TEST_F(SharedParts, OutliveTheSnapshotThatWroteThem) {
  const auto first = save(files_, "peer", meta_at(3, 7), parts_);
  EXPECT_EQ(save_again(files_, first.value()).value(), manifest_of(meta_at(3, 9), parts_));
  EXPECT_TRUE(is_shared("zraft.part-a") && is_shared("zraft.part-b"));
  EXPECT_FALSE(is_shared("head"));
  ASSERT_TRUE(storage::remove_snapshot(files_, "peer", {{3}, {7}}));
  disk_.crash();
  EXPECT_TRUE(read_all(files_, "peer", {{3}, {9}}) == parts_);
}

TEST_F(SharedParts, AreWrittenAgainIfTheyAreDamaged) {
  const auto first = save(files_, "peer", meta_at(3, 7), parts_);
  damage("peer/snap-7-3/zraft.part-a");
  ASSERT_TRUE(save_again(files_, first.value()));
  EXPECT_TRUE(!is_shared("zraft.part-a") && is_shared("zraft.part-b"));
  EXPECT_TRUE(read_all(files_, "peer", {{3}, {9}}) == parts_);
}

TEST_F(SharedParts, AreWrittenAndFetchedOnAFileSystemWithoutLinks) {
  FilesWithoutLinks files(disk_, loop_);
  const auto first = save(files, "peer", meta_at(3, 7), parts_);
  ASSERT_TRUE(save_again(files, first.value()));
  EXPECT_TRUE(read_all(files, "peer", {{3}, {9}}) == parts_);
  EXPECT_EQ(missing(files, 11), "0112");
}

TEST_F(SharedParts, AreNotFetchedAgain) {
  ASSERT_TRUE(save(files_, "peer", meta_at(3, 7), parts_));
  parts_["zraft.part-b"] = some_bytes(100, 3);
  EXPECT_EQ(missing(files_, 9), "02") << "an equal file that is no part, and a part with other data";
  ASSERT_TRUE(fetch(files_, "peer", manifest_of(meta_at(3, 9), parts_), parts_));
  EXPECT_TRUE(read_all(files_, "peer", {{3}, {9}}) == parts_);
}

TEST_F(SharedParts, AreRepairedByFetchingTheirDamagedChunks) {
  ASSERT_TRUE(save(files_, "peer", meta_at(3, 7), parts_));
  damage("peer/snap-7-3/zraft.part-a");
  EXPECT_EQ(missing(files_, 9), "01");
  ASSERT_TRUE(fetch(files_, "peer", manifest_of(meta_at(3, 9), parts_), parts_));
  EXPECT_TRUE(read_all(files_, "peer", {{3}, {9}}) == parts_);
}

TEST_F(SharedParts, OfATrustedSnapshotAreNotRead) {
  ASSERT_TRUE(save(files_, "peer", meta_at(3, 7), parts_));
  damage("peer/snap-7-3/zraft.part-a");
  parts_.erase("head");
  auto incoming = storage::IncomingSnapshot::begin(files_, "peer", manifest_of(meta_at(3, 9), parts_), {{{3}, {7}}});
  EXPECT_TRUE(incoming.value().missing().empty());
  EXPECT_TRUE(incoming->finish());
}

TEST_F(SharedParts, AreTakenOverFromAnInterruptedTransferOfAnotherSnapshot) {
  auto first = storage::IncomingSnapshot::begin(files_, "peer", manifest_of(meta_at(3, 7), parts_));
  ASSERT_TRUE(first.value().put({.file = 1, .number = 1}, parts_["zraft.part-a"].substr(storage::snapshot_chunk_size)));
  parts_["head"] = "that of another member";
  EXPECT_EQ(missing(files_, 7), "012");
  EXPECT_EQ(missing(files_, 9), "012");
  EXPECT_EQ(files_.list("peer").value(), std::vector<std::string>{"part-9-3"});
}

TEST_F(SharedParts, OfAnIntactSnapshotStayIfAnotherOneOfItsPositionIsFetched) {
  const auto own = save(files_, "peer", meta_at(3, 7), parts_);
  parts_.erase("head");
  auto incoming = storage::IncomingSnapshot::begin(files_, "peer", manifest_of(meta_at(3, 7), parts_));
  ASSERT_TRUE(incoming.value().finish());
  EXPECT_EQ(incoming->stayed(), own.value());
}

}  // namespace
}  // namespace zraft::test
