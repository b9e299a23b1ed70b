// SPDX-License-Identifier: Apache-2.0
//
// Access to the places where backups are stored: directories and S3 buckets. A `place` is a path or a URL.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cli/bucket.h"
#include "cli/commands.h"
#include "zraft/net/event_loop.h"

namespace zraft::cli {

// A directory, or a folder of a bucket.
struct Folder {
  std::unique_ptr<net::EventLoop> loop;
  std::unique_ptr<storage::Files> files;  // access to the local directory; null if the folder is in a bucket
  std::unique_ptr<archive::ObjectStore> store;
};
// If `log` is null, warnings go to stderr as plain lines. Errors: not_found (no such directory), and those of
// open_bucket().
[[nodiscard]] Result<Folder> open_folder(const Command& command, const std::string& place,
                                         const LogSink& log = nullptr);

// A file in its folder.
struct Object {
  Folder folder;
  std::string name;

  [[nodiscard]] archive::ObjectStore& store() const { return *folder.store; }
  // Succeeds if the file does not exist. Errors: already_present.
  [[nodiscard]] Result<> check_absent() const;
};
[[nodiscard]] Result<Object> open_object(const Command& command, const std::string& place);

// Returns true if `place` is a directory or a non-empty folder of a bucket, and false if it names a single backup.
[[nodiscard]] Result<bool> is_archive(const Command& command, const std::string& place);

// upload() copies a local file into a bucket, and download() copies an object of a bucket into a local file.
[[nodiscard]] Result<> upload(const std::string& file, const Object& to);
[[nodiscard]] Result<> download(const Command& command, const std::string& url, const std::string& file);

[[nodiscard]] Result<backup::Backup> describe_backup_at(const Command& command, const std::string& place);
// Returns the names of the regular files in a directory or a bucket folder. Skips symbolic links.
[[nodiscard]] Result<std::vector<std::string>> files_in(const Command& command, const std::string& place);
[[nodiscard]] Result<> remove_file(const Command& command, const std::string& place);

}  // namespace zraft::cli
