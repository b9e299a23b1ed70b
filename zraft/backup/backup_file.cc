// SPDX-License-Identifier: Apache-2.0
//
// See backup_file.h.
#include "zraft/backup/backup_file.h"

#include "zraft/base/check.h"
#include "zraft/base/checksum.h"

namespace zraft::backup {
namespace {

// A SnapshotSender reads whole chunks.
class FileOfBackup final : public node::SendableFile {
 public:
  FileOfBackup(std::shared_ptr<const BackupReader> backup, std::size_t file)
      : backup_(std::move(backup)), file_(file) {}
  [[nodiscard]] std::uint64_t size() const override { return backup_->header().manifest.files[file_].size; }
  Result<Bytes> read(std::uint64_t offset, std::size_t length) override {
    auto chunk = backup_->chunk(file_, offset / storage::snapshot_chunk_size);
    CHECK(!chunk || (offset % storage::snapshot_chunk_size == 0 && length == chunk->size()), "a whole chunk is read");
    return chunk;
  }

 private:
  const std::shared_ptr<const BackupReader> backup_;
  const std::size_t file_;
};

class FileOutput final : public Output {
 public:
  FileOutput(storage::Files& files, std::string path, std::string temporary, std::unique_ptr<storage::File> file)
      : files_(files), path_(std::move(path)), temporary_(std::move(temporary)), file_(std::move(file)) {}
  ~FileOutput() override {
    if (std::exchange(file_, nullptr) != nullptr) static_cast<void>(files_.remove(temporary_));
  }

  Result<> append(BytesView bytes) override {
    return file_->write_now(std::exchange(size_, size_ + bytes.size()), bytes);
  }
  Result<> finish() override {
    if (Result<> synced = file_->sync(); !synced) return synced;
    if (const auto verified = open_backup(files_, temporary_); !verified) return fail(verified);
    if (Result<> absent = check_absent(files_, path_); !absent) return absent;
    if (Result<> renamed = files_.rename(temporary_, path_); !renamed) return renamed;
    file_.reset();
    return files_.sync_directory("");
  }

 private:
  storage::Files& files_;
  const std::string path_;
  const std::string temporary_;
  std::unique_ptr<storage::File> file_;  // null: it has its final name
  std::uint64_t size_ = 0;
};

}  // namespace

OpenOutput to_file(storage::Files& files, std::string path, std::string temporary) {
  return [&files, path = std::move(path),
          temporary = std::move(temporary)](const storage::SnapshotManifest&) -> Result<std::unique_ptr<Output>> {
    if (Result<> absent = check_absent(files, path); !absent) return fail(absent);
    auto file = files.open(temporary, storage::OpenMode::create);
    if (!file) return fail(file);
    return std::make_unique<FileOutput>(files, path, temporary, std::move(*file));
  };
}

Result<> BackupWriter::note(Result<> result) {
  has_failed_ = has_failed_ || !result;
  return result;
}

Result<> BackupWriter::append(BytesView bytes) {
  if (Result<> written = output_->append(bytes); !written) return written;
  bytes_ += bytes.size();
  return {};
}

Result<> BackupWriter::start() {
  auto output = open_(header_.manifest);
  if (!output) return fail(output);
  output_ = std::move(*output);
  return append(encode(header_));
}

Result<std::vector<BackupWriter::Chunk>> BackupWriter::begin(const storage::SnapshotManifest& manifest) {
  header_.manifest = manifest;
  if (Result<> started = note(start()); !started) return fail(started);
  std::vector<Chunk> chunks;
  for (std::size_t which = 0; which < manifest.files.size(); ++which) {
    for (std::uint64_t number = 0; number < manifest.files[which].chunks.size(); ++number) {
      chunks.push_back({which, number});
    }
  }
  return chunks;
}

Result<> BackupWriter::put(Chunk chunk, BytesView bytes) {
  const storage::SnapshotFile& about = header_.manifest.files[chunk.file];
  if (crc32c(bytes) != about.chunks[static_cast<std::size_t>(chunk.number)]) {
    return fail(Code::corrupt, "a chunk of the file " + about.name + " has a wrong checksum");
  }
  return note(append(encode_backup_chunk(bytes)));
}

Result<> BackupWriter::finish() { return note(output_->finish()); }

Result<> check_absent(storage::Files& files, const std::string& path) {
  const auto type = files.type_of(path);
  if (!type) return fail(type);
  if (!type->is_taken()) return {};
  return fail(Code::already_present, path + " exists already; choose another name, or remove it first");
}

Result<std::shared_ptr<const BackupReader>> open_backup(storage::Files& files, const std::string& path) {
  const auto exists = files.exists(path);
  if (!exists) return fail(exists);
  if (!*exists) return fail(Code::not_found, path + ": there is no such file");
  auto opened = files.open(path, storage::OpenMode::read);
  if (!opened) return fail(opened);
  const std::shared_ptr<storage::File> file = std::move(*opened);
  auto backup =
      BackupReader::open([file](std::uint64_t offset, std::size_t length) { return file->read(offset, length); });
  if (!backup) return fail(backup.error().code, path + ": " + backup.error().text);
  return std::make_shared<const BackupReader>(std::move(*backup));
}

std::vector<std::shared_ptr<node::SendableFile>> files_of(const std::shared_ptr<const BackupReader>& backup) {
  std::vector<std::shared_ptr<node::SendableFile>> files;
  for (std::size_t file = 0; file < backup->header().manifest.files.size(); ++file) {
    files.push_back(std::make_shared<FileOfBackup>(backup, file));
  }
  return files;
}

Backup summary_of(const BackupHeader& header, std::string file, std::uint64_t bytes, std::string peer) {
  const storage::SnapshotManifest& manifest = header.manifest;
  return {.file = std::move(file),
          .bytes = bytes,
          .group = header.group,
          .group_id = manifest.group,
          .backend = manifest.backend,
          .term = manifest.meta.last.term,
          .index = manifest.meta.last.index,
          .time = manifest.meta.time,
          .membership = manifest.meta.membership,
          .state_files = manifest.files.size(),
          .state_bytes = manifest.bytes(),
          .peer = std::move(peer),
          .is_unconfirmed = header.is_unconfirmed};
}

}  // namespace zraft::backup
