// SPDX-License-Identifier: Apache-2.0
//
// The snapshot store on a real disk: next to symbolic links and files that zraft did not write, and with many files.
#include <sys/stat.h>

#include "test/storage/memory_files.h"
#include "test/storage/real_folder.h"
#include "test/storage/snapshots.h"
#include "zraft/storage/snapshot_files.h"

namespace zraft::test {
namespace {

class ForeignFiles : public RealFolder {
 protected:
  // Writes a snapshot whose files `fill` puts into SnapshotWriter::directory().
  Result<storage::SnapshotManifest> adopt(const std::function<void(const std::filesystem::path&)>& fill) {
    const auto task = [&](node::SnapshotWriter& writer) -> Result<> {
      fill(writer.directory().value());
      return {};
    };
    return storage::write_snapshot(*files_, "peer", {10}, "own", meta_at(3, 7), task);
  }
};

TEST_F(ForeignFiles, RemovalOfATreeRemovesLinksAndNotTheirTargets) {
  link_outside("tree/deep/archive");
  std::filesystem::create_symlink("nowhere", data_ / "tree/dangling");
  std::filesystem::create_symlink("circle", data_ / "circle");
  link_outside("itself");
  for (const char* path : {"tree", "circle", "itself", "missing"}) EXPECT_TRUE(storage::remove_tree(*files_, path));
  EXPECT_EQ(leaves_of(data_), Paths{});
}

TEST_F(ForeignFiles, ADanglingLinkDoesNotBlockTheReplacementOfAFile) {
  std::filesystem::create_symlink("nowhere", data_ / "file.tmp");
  EXPECT_TRUE(storage::replace_file(*files_, "file", "new"));
  EXPECT_EQ(leaves_of(data_), Paths{"file"});
}

TEST_F(ForeignFiles, NamesThatResembleThoseOfSnapshotsStay) {
  const Paths foreign{"tmp-notes", "tmp-7-3.copy/meta", "part-7-3.copy/meta", "part-two", "snap-7-3.copy/meta"};
  for (const std::string& path : foreign) put("peer/" + path);
  for (const char* own : {"tmp-5-3/a", "tmp-tree-5-3/a", "tmp-damaged-5-3/a", "tmp-5-3-zraft.part-a", "part-5-3/a",
                          "part-5-3-replaced/a"}) {
    put(std::string("peer/") + own);
  }
  ASSERT_TRUE(storage::find_snapshots(*files_, "peer"));
  EXPECT_EQ(leaves_of(data_ / "peer"), foreign);
  const Contents contents{{"keys", "k"}};
  ASSERT_TRUE(fetch(*files_, "peer", manifest_of(meta_at(3, 9), contents), contents));
  ASSERT_TRUE(storage::remove_all_snapshots(*files_, "peer"));
  EXPECT_EQ(leaves_of(data_ / "peer"), foreign);
}

TEST_F(ForeignFiles, OfASnapshotThatIsALinkOnlyTheLinkIsRemoved) {
  put("../outside/zraft.part-a");
  link_outside("peer/snap-7-3");
  ASSERT_TRUE(storage::remove_snapshot(*files_, "peer", {{3}, {7}}));
  EXPECT_EQ(leaves_of(data_), Paths{"peer"});
  EXPECT_EQ(leaves_of(outside_), (Paths{"only-copy", "zraft.part-a"}));
}

TEST_F(ForeignFiles, StayWhenARemovalFinishesThatOfAnEarlierSnapshot) {
  for (const char* path : {"peer/tmp-5-3/meta", "peer/tmp-5-3.copy/meta", "peer/snap-7-3/meta", "peer/tmp-9-3/meta"}) {
    put(path);
  }
  ASSERT_TRUE(storage::remove_snapshot(*files_, "peer", {{3}, {7}}));
  EXPECT_EQ(leaves_of(data_), (Paths{"peer/tmp-5-3.copy/meta", "peer/tmp-9-3/meta"}));
}

TEST_F(ForeignFiles, ASnapshotCopiesAFileThatALibraryHasLinkedTo) {
  const Bytes large = some_bytes(storage::snapshot_chunk_size, 1);
  const auto written = adopt([&](const std::filesystem::path& directory) {
    std::ofstream(directory / "a table") << large;
    std::filesystem::create_symlink("a table", directory / "current");
    std::filesystem::create_symlink(outside_ / "only-copy", directory / "live");
  });
  ASSERT_TRUE(written) << written.error().text;
  put("../outside/only-copy", "changed later");
  EXPECT_TRUE(read_all(*files_, "peer", {{3}, {7}}) ==
              (Contents{{"a table", large}, {"current", large}, {"live", "content"}}));
}

TEST_F(ForeignFiles, ASnapshotRefusesPipesAndDanglingLinks) {
  const auto pipe = adopt([](const auto& directory) { ASSERT_EQ(::mkfifo((directory / "pipe").c_str(), 0600), 0); });
  EXPECT_EQ(pipe.error().code, Code::bad_request);
  const auto link = adopt([](const auto& directory) { std::filesystem::create_symlink("none", directory / "link"); });
  EXPECT_EQ(link.error().code, Code::bad_request);
  EXPECT_EQ(leaves_of(data_), Paths{"peer"});
}

TEST_F(ForeignFiles, TheDirectoryOfAReaderHasOnlyTheFilesOfTheStateMachine) {
  ASSERT_TRUE(save(*files_, "peer", meta_at(3, 7), {{"apple", "a"}, {"zraft.sessions", "s"}}));
  const auto reader = storage::open_snapshot(*files_, "peer", {{3}, {7}}).value();
  EXPECT_EQ(leaves_of(reader->directory().value()), Paths{"apple"});
}

TEST_F(ForeignFiles, ASnapshotOfManyFilesIsSentWithFewDescriptors) {
  Contents contents{{"zz", "last"}};
  for (int number = 0; number < 50; ++number) contents["zraft.part-" + std::to_string(number)] = std::to_string(number);
  const auto manifest = save(*files_, "peer", meta_at(3, 7), contents).value();
  const std::ptrdiff_t before = open_descriptors();
  const auto sending = storage::open_snapshot_to_send(*files_, "peer", manifest).value();
  for (std::size_t at = 0; at < sending.size(); ++at) {
    EXPECT_EQ(sending[at]->read(0, 10).value(), contents.at(manifest.files[at].name));
  }
  EXPECT_EQ(open_descriptors() - before, std::ptrdiff_t{storage::files_kept_open_max});
  ASSERT_TRUE(storage::remove_snapshot(*files_, "peer", {{3}, {7}}));
  EXPECT_EQ(sending.back()->read(0, 10).value(), "last") << "a file that is no part is kept open";
  EXPECT_FALSE(sending[49]->read(0, 10));
}

TEST(WithoutHardLinks, AFetchTakesOverThePartsOfAPartialSnapshot) {
  struct Unlinkable : MemoryFiles {
    using MemoryFiles::MemoryFiles;
    Result<> link(const std::string& /*from*/, const std::string& /*to*/) override { return fail(Code::io, "no"); }
  };
  MemoryDisk disk;
  ManualLoop loop;
  Unlinkable files(disk, loop);
  const Contents contents{{"zraft.part-a", "a"}};
  ASSERT_TRUE(storage::IncomingSnapshot::begin(files, "peer", manifest_of(meta_at(3, 7), contents))->put({}, "a"));
  auto later = storage::IncomingSnapshot::begin(files, "peer", manifest_of(meta_at(3, 9), contents)).value();
  ASSERT_TRUE(later.missing().empty());
  EXPECT_TRUE(later.finish());
}

}  // namespace
}  // namespace zraft::test
