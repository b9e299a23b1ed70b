// SPDX-License-Identifier: Apache-2.0
//
// Interface to the file system. Implementations: storage/real_files, and sim/disk with torn, lost and failed writes,
// full and slow disks. Paths use '/' and are relative to the root directory of the Files object. write() is
// asynchronous and used by the log. The blocking calls are for start-up and for worker threads.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/piece.h"
#include "zraft/base/result.h"
#include "zraft/node/network.h"

namespace zraft::storage {

// An open File refers to the same file after it is renamed or removed.
class File {
 public:
  virtual ~File() = default;  // closes the file; data that was not synced may be lost

  // --- asynchronous, on the loop; at most one write per file at a time ---
  // Writes the pieces consecutively from `offset` on, and then calls `done` on the loop, never before this returns.
  // With `durable`, this write, all earlier writes to the file and its size survive a power failure when `done`
  // reports success. To sync only, pass no pieces. `done` can still be called after the File is destroyed. After an
  // error, do not use the file any more: its content on disk is unknown.
  virtual void write(std::uint64_t offset, Pieces pieces, bool durable, MoveOnlyFunction<void(Result<>)> done) = 0;

  // --- blocking ---
  // Returns fewer bytes than requested only at the end of the file. Several threads may read at the same time.
  virtual Result<Bytes> read(std::uint64_t offset, std::size_t length) = 0;
  // The same, for data that nobody needs again soon: it should not take memory of the system's cache.
  virtual Result<Bytes> read_once(std::uint64_t offset, std::size_t length) { return read(offset, length); }
  // Says that a read will follow, so that the disk can begin with it.
  virtual void announce(std::uint64_t /*offset*/, std::size_t /*length*/) {}
  virtual Result<std::uint64_t> size() = 0;
  virtual Result<> write_now(std::uint64_t offset, BytesView bytes) = 0;
  // Allocates [0, size), durably. Ranges that were not written are read as zeros.
  virtual Result<> preallocate(std::uint64_t size) = 0;
  // Makes all earlier writes durable. Later reads come from the disk, not from the cache.
  virtual Result<> sync() = 0;
  virtual Result<> truncate(std::uint64_t size) = 0;

  // False if the file has lost its last name, so that its content ends when it is closed. Needs no disk access.
  [[nodiscard]] virtual bool has_name() const { return true; }
};

enum class OpenMode : std::uint8_t {
  read,        // must exist
  read_write,  // must exist
  create,      // must not exist
};

// Total and free space of the file system, in bytes.
struct Space {
  std::uint64_t total = 0;
  std::uint64_t free = 0;
};

// What has a name. For a symbolic link, `kind` describes its target, which is `missing` if it cannot be reached.
struct FileType {
  enum class Kind : std::uint8_t { missing, file, directory, other };
  Kind kind = Kind::missing;
  bool is_link = false;

  [[nodiscard]] bool is_taken() const { return is_link || kind != Kind::missing; }
  [[nodiscard]] bool is_real_directory() const { return !is_link && kind == Kind::directory; }
};

// Paths follow symbolic links. But rename(), remove() and link() act on the link itself if it is the last part.
class Files {
 public:
  virtual ~Files() = default;

  virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) = 0;
  virtual Result<std::vector<std::string>> list(const std::string& directory) = 0;  // names, sorted
  [[nodiscard]] virtual Result<bool> exists(const std::string& path) = 0;
  [[nodiscard]] virtual Result<FileType> type_of(const std::string& path) = 0;
  // The size of a file. A file of a state machine must not be opened: closing it would end the locks of this process.
  [[nodiscard]] virtual Result<std::uint64_t> size_of(const std::string& /*path*/) { return 0; }
  // Renames a file or directory. Atomically replaces a file `to`. A directory can only replace an empty directory.
  // Errors: io, if `to` is a directory that is not empty.
  virtual Result<> rename(const std::string& from, const std::string& to) = 0;
  virtual Result<> remove(const std::string& path) = 0;  // a directory must be empty
  // Creates the directory and its parents, durably. Succeeds if it exists.
  virtual Result<> make_directory(const std::string& path) = 0;
  // Makes the creation, renaming and removal of files in `directory` durable.
  virtual Result<> sync_directory(const std::string& directory) = 0;
  // Creates a hard link. Errors: already_present.
  virtual Result<> link(const std::string& from, const std::string& to) = 0;
  // Opens a file for Link::send_file. It stays readable after it is renamed or removed.
  virtual Result<std::shared_ptr<node::SendableFile>> open_to_send(const std::string& path) = 0;
  // Returns the path for the operating system. Errors: unsupported, if the files are not those of the operating system.
  virtual Result<std::string> system_path(const std::string& path) = 0;
  // Errors: unsupported, if the size is unknown; io.
  virtual Result<Space> space() = 0;
  // Locks a file until the Files object is destroyed. Errors: busy, if another process has locked it.
  virtual Result<> lock(const std::string& path) = 0;
  // Calls `job` for each number below `count`, and returns when all calls have ended. Uses several threads if these
  // files allow it. Blocks.
  virtual void in_parallel(std::size_t count, const std::function<void(std::size_t)>& job) {
    for (std::size_t number = 0; number < count; ++number) job(number);
  }
};

// Atomically replaces a small file: after a crash, it has either the old or the new content.
Result<> replace_file(Files& files, const std::string& path, BytesView content);
// Reads a file of at most `limit` bytes. Errors: not_found, too_large, io.
Result<Bytes> read_file(Files& files, const std::string& path, std::size_t limit);

}  // namespace zraft::storage
