// SPDX-License-Identifier: Apache-2.0
//
// The file of a backup: it returns what was written, every flipped byte and every missing one is found, and only a
// complete file gets the final name.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "test/storage/snapshots.h"
#include "zraft/backup/backup_file.h"
#include "zraft/net/event_loop.h"
#include "zraft/storage/real_files.h"

namespace zraft::backup {
namespace {

using zraft::test::Contents;

const Contents small_contents{{"empty", ""}, {"keys", zraft::test::some_bytes(900, 3)}, {"nothing", ""}};

BackupHeader header_of(const Contents& contents) {
  return {.group = "kv", .manifest = zraft::test::manifest_of(zraft::test::meta_at(3, 7), contents)};
}

std::vector<Bytes> chunks_of(const Contents& contents) {
  std::vector<Bytes> chunks;
  for (const auto& [name, bytes] : contents) {
    for (std::size_t at = 0; at < bytes.size(); at += storage::snapshot_chunk_size) {
      chunks.push_back(bytes.substr(at, storage::snapshot_chunk_size));
    }
  }
  return chunks;
}

Bytes backup_of(const Contents& contents) {
  Bytes bytes = encode(header_of(contents));
  for (const Bytes& chunk : chunks_of(contents)) bytes += encode_backup_chunk(chunk);
  return bytes;
}

std::vector<Bytes> chunks_of(const BackupReader& backup) {
  std::vector<Bytes> chunks;
  for (std::size_t file = 0; file < backup.header().manifest.files.size(); ++file) {
    for (std::size_t number = 0; number < backup.header().manifest.files[file].chunks.size(); ++number) {
      chunks.push_back(backup.chunk(file, number).value());
    }
  }
  return chunks;
}

Result<BackupReader> reader_of(const Bytes& backup) {
  return BackupReader::open([backup](std::uint64_t offset, std::size_t length) -> Result<Bytes> {
    return offset < backup.size() ? backup.substr(offset, length) : Bytes();
  });
}

TEST(Backup, DecodesWhatItEncoded) {
  for (const Contents& contents :
       {Contents{}, Contents{{"empty", ""}}, small_contents, zraft::test::some_contents(1)}) {
    const Bytes backup = backup_of(contents);
    const auto read = reader_of(backup);
    ASSERT_TRUE(read) << read.error().text;
    EXPECT_EQ(chunks_of(*read), chunks_of(contents));
    EXPECT_EQ(read->bytes(), backup.size());
    const Bytes header = encode(header_of(contents));
    EXPECT_EQ(decode_backup_header(header).value(), header_of(contents));
    EXPECT_EQ(backup_header_length(backup.substr(0, backup_head_size)).value(), header.size());
  }
}

TEST(Backup, BeginsWithTheHeaderInTheDocument) {
  const Bytes backup = backup_of(small_contents);
  EXPECT_EQ(backup.substr(0, 16), BytesView("zraftbak\x01\0\0\0\x02\0\0\0", 16));
  EXPECT_EQ(backup.substr(24, 10), "kvzraftsna");
  BackupHeader unconfirmed = header_of(small_contents);
  unconfirmed.is_unconfirmed = true;
  EXPECT_EQ(encode(unconfirmed).substr(0, 12), BytesView("zraftbak\x02\0\0\0", 12));
  EXPECT_EQ(decode_backup_header(encode(unconfirmed)).value(), unconfirmed);
}

TEST(Backup, DetectsFlippedBytesTruncationAndAdditionalBytes) {
  const Bytes backup = backup_of(small_contents);
  ASSERT_TRUE(reader_of(backup));
  for (std::size_t at = 0; at < backup.size(); ++at) {
    Bytes flipped = backup;
    flipped[at] = static_cast<char>(flipped[at] ^ 0x10);
    EXPECT_EQ(reader_of(flipped).error().code, Code::corrupt) << "byte " << at;
    EXPECT_EQ(reader_of(backup.substr(0, at)).error().code, Code::corrupt) << "cut at " << at;
  }
  EXPECT_EQ(reader_of(backup + "x").error().code, Code::corrupt);
}

TEST(Backup, RejectsAChunkFromAnotherPlace) {
  const Contents two{{"a", "one"}, {"b", "two"}};
  Bytes backup = encode(header_of(two));
  backup += encode_backup_chunk("two") + encode_backup_chunk("one");
  const auto read = reader_of(backup);
  EXPECT_EQ(read.error().code, Code::corrupt);
  EXPECT_NE(read.error().text.find("chunk 0 of the file a"), std::string::npos) << read.error().text;
}

class BackupFile : public testing::Test {
 protected:
  void SetUp() override {
    std::string path = std::filesystem::temp_directory_path() / "zraft_backup_XXXXXX";
    ASSERT_NE(mkdtemp(path.data()), nullptr);
    place_ = path;
    files_ = std::move(*storage::RealFiles::make(*loop_, place_));
  }
  void TearDown() override { std::filesystem::remove_all(place_); }
  [[nodiscard]] std::vector<std::string> names() { return files_->list("").value(); }
  // All but finish().
  void write(BackupWriter& writer) {
    const auto wanted = writer.begin(header_of(contents_).manifest);
    const std::vector<Bytes> chunks = chunks_of(contents_);
    ASSERT_TRUE(wanted && wanted->size() == chunks.size());
    for (std::size_t at = 0; at < chunks.size(); ++at) ASSERT_TRUE(writer.put((*wanted)[at], chunks[at]));
  }

  std::filesystem::path place_;
  std::unique_ptr<net::EventLoop> loop_ = std::move(*net::EventLoop::open());
  std::unique_ptr<storage::RealFiles> files_;
  const Contents contents_ = zraft::test::some_contents(1);
};

TEST_F(BackupFile, HasItsNameOnlyWhenItIsComplete) {
  BackupWriter writer(*files_, "kv.bak", "kv.tmp", "kv");
  write(writer);
  EXPECT_EQ(names(), std::vector<std::string>{"kv.tmp"});
  ASSERT_TRUE(writer.finish());
  EXPECT_EQ(names(), std::vector<std::string>{"kv.bak"});
  EXPECT_EQ(writer.bytes(), std::filesystem::file_size(place_ / "kv.bak"));
  EXPECT_FALSE(writer.has_failed());
  EXPECT_EQ((*open_backup(*files_, "kv.bak"))->header(), header_of(contents_));
  EXPECT_EQ(open_backup(*files_, "other").error().code, Code::not_found);

  BackupWriter second(*files_, "kv.bak", "kv.tmp", "kv");
  EXPECT_EQ(second.begin(header_of(contents_).manifest).error().code, Code::already_present);
  EXPECT_TRUE(second.has_failed());
}

TEST_F(BackupFile, LeavesNoFileIfItIsIncompleteOrCorrupt) {
  {
    BackupWriter writer(*files_, "kv.bak", "kv.tmp", "kv");
    write(writer);
  }
  EXPECT_TRUE(names().empty());
  {
    BackupWriter writer(*files_, "kv.bak", "kv.tmp", "kv");
    const auto chunks = writer.begin(header_of(contents_).manifest);
    ASSERT_TRUE(chunks);
    EXPECT_EQ(writer.put(chunks->front(), "of another snapshot").error().code, Code::corrupt);
    EXPECT_FALSE(writer.has_failed()) << "another member may send the correct bytes";
    EXPECT_EQ(writer.finish().error().code, Code::corrupt) << "chunks are missing";
  }
  EXPECT_TRUE(names().empty());
}

TEST_F(BackupFile, VerifiesEveryChunkAgainWhenItIsSent) {
  BackupWriter writer(*files_, "kv.bak", "kv.tmp", "kv");
  write(writer);
  ASSERT_TRUE(writer.finish());
  const auto backup = open_backup(*files_, "kv.bak");
  ASSERT_TRUE(backup) << backup.error().text;
  const auto files = files_of(*backup);
  const auto& manifest = (*backup)->header().manifest;
  ASSERT_EQ(files.size(), manifest.files.size());
  for (std::size_t at = files.size(); at-- > 0;) {
    const Bytes& content = contents_.at(manifest.files[at].name);
    EXPECT_EQ(files[at]->size(), content.size());
    for (std::size_t from = 0; from < content.size(); from += storage::snapshot_chunk_size) {
      const Bytes chunk = content.substr(from, storage::snapshot_chunk_size);
      EXPECT_EQ(files[at]->read(from, chunk.size()).value(), chunk);
    }
  }
  // The last chunk changes on the disk after it was verified.
  auto file = files_->open("kv.bak", storage::OpenMode::read_write);
  ASSERT_TRUE(file && (*file)->write_now(writer.bytes() - 2, "xx"));
  const std::size_t last = files.size() - 1;
  const std::uint64_t chunk = manifest.files[last].chunks.size() - 1;
  const std::size_t length = storage::chunk_length(manifest.files[last].size, chunk);
  EXPECT_EQ(files[last]->read(chunk * storage::snapshot_chunk_size, length).error().code, Code::corrupt);
}

}  // namespace
}  // namespace zraft::backup
