// SPDX-License-Identifier: Apache-2.0
//
// Backups on disk. A backup is written under a temporary name, synced, verified, and then renamed, so a file with the
// final name is always complete. An existing file is never replaced. All calls block.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "zraft/backup/backup.h"
#include "zraft/backup/backup_format.h"
#include "zraft/snapshots/snapshot_target.h"
#include "zraft/storage/file.h"

namespace zraft::backup {

// Where the bytes of a backup go. If it is destroyed before finish() has succeeded, nothing remains of them.
class Output {
 public:
  virtual ~Output() = default;
  [[nodiscard]] virtual Result<> append(BytesView bytes) = 0;
  [[nodiscard]] virtual Result<> finish() = 0;
};
using OpenOutput = std::function<Result<std::unique_ptr<Output>>(const storage::SnapshotManifest& manifest)>;

// `temporary` is a name in the same directory as `path`. Errors of the result: already_present, no_space, io.
[[nodiscard]] OpenOutput to_file(storage::Files& files, std::string path, std::string temporary);

// Takes the chunks of one snapshot, in the order of its manifest.
class BackupWriter final : public snapshots::SnapshotTarget {
 public:
  BackupWriter(OpenOutput open, std::string group, bool is_unconfirmed = false)
      : open_(std::move(open)), header_{std::move(group), {}, is_unconfirmed} {}
  BackupWriter(storage::Files& files, std::string path, std::string temporary, std::string group,
               bool is_unconfirmed = false)
      : BackupWriter(to_file(files, std::move(path), std::move(temporary)), std::move(group), is_unconfirmed) {}

  Result<storage::FoundSnapshots> find() override { return storage::FoundSnapshots{}; }
  // Errors: already_present, no_space, io.
  Result<std::vector<Chunk>> begin(const storage::SnapshotManifest& manifest) override;
  Result<> put(Chunk chunk, BytesView bytes) override;
  Result<> finish() override;
  std::vector<Chunk> missing() override { return {}; }
  // Removes what an unfinished backup has written.
  void discard() { output_.reset(); }

  [[nodiscard]] const BackupHeader& header() const { return header_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  // The file could not be written, whatever the member does.
  [[nodiscard]] bool has_failed() const { return has_failed_; }

 private:
  Result<> note(Result<> result);
  Result<> start();
  Result<> append(BytesView bytes);

  const OpenOutput open_;
  BackupHeader header_;
  std::unique_ptr<Output> output_;  // null: not begun
  std::uint64_t bytes_ = 0;
  bool has_failed_ = false;
};

// Describes a backup to users.
[[nodiscard]] Backup summary_of(const BackupHeader& header, std::string file, std::uint64_t bytes,
                                std::string peer = {});

// Error already_present.
[[nodiscard]] Result<> check_absent(storage::Files& files, const std::string& path);

// Errors: not_found, corrupt, unsupported, io.
[[nodiscard]] Result<std::shared_ptr<const BackupReader>> open_backup(storage::Files& files, const std::string& path);

// The files of the snapshot, in the order of the manifest, for a SnapshotSender.
[[nodiscard]] std::vector<std::shared_ptr<node::SendableFile>> files_of(
    const std::shared_ptr<const BackupReader>& backup);

}  // namespace zraft::backup
