// SPDX-License-Identifier: Apache-2.0
//
// The interface to the storage of an archive: a directory, or an S3 bucket (cli/bucket.h). An object appears whole or
// not at all, and is durable when its write has succeeded. There are no conditional writes and no renames.
//
// Names use '/' between folders. All functions block, and are thread-safe. Errors: io, no_space, denied.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "zraft/backup/backup_file.h"

namespace zraft::archive {

class ObjectStore {
 public:
  struct Listed {
    std::string name;  // without its folder
    std::uint64_t size = 0;
    bool is_folder = false;
  };
  using Chooser = std::function<bool(const std::string& name)>;

  ObjectStore() = default;
  virtual ~ObjectStore() = default;
  ObjectStore(const ObjectStore&) = delete;
  ObjectStore& operator=(const ObjectStore&) = delete;
  ObjectStore(ObjectStore&&) = delete;
  ObjectStore& operator=(ObjectStore&&) = delete;

  // The path or URL of an object, for messages. An empty name stands for the whole store.
  [[nodiscard]] virtual std::string place_of(const std::string& name) const = 0;

  [[nodiscard]] virtual Result<> put(const std::string& name, BytesView bytes) = 0;
  // Begins an object that is written in pieces. `size` is an approximate upper bound for its size.
  [[nodiscard]] virtual Result<std::unique_ptr<backup::Output>> begin(const std::string& name, std::uint64_t size) = 0;
  // Returns fewer bytes only at the end of the object. Errors: not_found.
  [[nodiscard]] virtual Result<Bytes> get(const std::string& name, std::uint64_t offset, std::size_t length) = 0;
  // Sorted by name. A folder that does not exist is empty.
  [[nodiscard]] virtual Result<std::vector<Listed>> list(const std::string& folder) = 0;
  // Removes an object or an empty folder. Succeeds if it does not exist.
  [[nodiscard]] virtual Result<> remove(const std::string& name) = 0;
  // Removes the leftovers of interrupted writes in a folder. `is_abandoned` selects them by the name of their object.
  [[nodiscard]] virtual Result<> remove_unfinished(const std::string& folder, const Chooser& is_abandoned) = 0;

  // Calls `job` for each number below `count`. A store whose requests have a high latency may use several threads.
  virtual void in_parallel(std::size_t count, const std::function<void(std::size_t)>& job) {
    for (std::size_t number = 0; number < count; ++number) job(number);
  }
};

// `path` names the root of `files` in messages. Requires: `files` outlives the result.
[[nodiscard]] std::unique_ptr<ObjectStore> directory_store(storage::Files& files, std::string path);

// Returns a reader with a large read-ahead buffer, for sequential reads. Requires: the store outlives the result.
[[nodiscard]] backup::BackupReader::Read reader_of(ObjectStore& store, std::string name);
// Copies an object into a new file. Errors: also not_found.
[[nodiscard]] Result<> download(ObjectStore& store, const std::string& name, storage::Files& files,
                                const std::string& path);

}  // namespace zraft::archive
