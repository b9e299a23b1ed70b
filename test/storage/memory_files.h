// SPDX-License-Identifier: Apache-2.0
//
// A disk in memory that loses data like a real one. A write is pending until its file is synced, and a name until its
// directory is synced (except that a new directory is durable at once). After a crash, a random choice of the pending
// 512-byte pieces and of the pending names survives. Any call can be made to fail.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "zraft/base/random.h"
#include "zraft/node/loop.h"
#include "zraft/storage/file.h"

namespace zraft::test {

// The state that survives the process.
class MemoryDisk {
 public:
  struct Pending {
    std::size_t offset;
    Bytes bytes;
  };
  struct Inode {
    Bytes now;      // as read by processes
    Bytes durable;  // after a crash that loses all pending writes
    std::vector<Pending> pending;
    void write(std::size_t offset, BytesView bytes);
    void sync();
    // After a failed sync, Linux keeps the data in its cache, but never writes it. The next sync drops the cache.
    void lose();
    bool has_lost_data = false;
  };
  struct NameChange {
    std::string removed;           // empty: none
    std::string made;              // empty: none
    std::shared_ptr<Inode> inode;  // the new file; null: a directory that was renamed with its content
  };

  MemoryDisk() = default;
  MemoryDisk(const MemoryDisk& other);  // copies the disk, but not its users
  MemoryDisk& operator=(const MemoryDisk&) = delete;

  // Simulates a power failure. Pending data is lost; with `random`, a part of it survives.
  void crash();
  void crash(Random& random);

  // The content of a file, for direct changes. Call `touched` afterwards.
  [[nodiscard]] Bytes& bytes(const std::string& path);
  void touched(const std::string& path);
  void remove(const std::string& path);
  [[nodiscard]] std::vector<std::string> paths() const;
  [[nodiscard]] bool has(const std::string& path) const { return names.contains(path); }

  // Makes the n-th call from now on (1 is the next) fail with `code`. If `lasting`, all later calls fail too.
  void fail_call(std::uint64_t n, Code code, bool lasting = false);
  void fail_nothing() { fail_at_ = 0; }
  // Counts a call, and returns an error if it is to fail.
  Result<> call(const std::string& what);
  [[nodiscard]] std::uint64_t calls() const { return calls_; }

  std::map<std::string, std::shared_ptr<Inode>> names;
  std::map<std::string, std::shared_ptr<Inode>> durable_names;
  std::set<std::string> directories;
  std::set<std::string> durable_directories;
  std::vector<NameChange> name_changes;
  std::set<std::string> locks;
  std::optional<std::uint64_t> bytes_max;  // for all files together
  bool has_descriptors = true;             // false: no file can be opened
  std::uint64_t syncs = 0;                 // number of durable writes and syncs
  std::uint64_t writes = 0;                // number of asynchronous writes

 private:
  std::uint64_t calls_ = 0;
  std::uint64_t fail_at_ = 0;
  Code fail_with_ = Code::io;
  bool fails_on_ = false;
};

// One process's access to a disk.
class MemoryFiles : public storage::Files {
 public:
  MemoryFiles(MemoryDisk& disk, node::Loop& loop) : disk_(disk), loop_(loop) {}
  ~MemoryFiles() override;

  Result<std::unique_ptr<storage::File>> open(const std::string& path, storage::OpenMode mode) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<bool> exists(const std::string& path) override;
  Result<storage::FileType> type_of(const std::string& path) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;
  Result<> make_directory(const std::string& path) override;
  Result<> sync_directory(const std::string& directory) override;
  Result<> link(const std::string& from, const std::string& to) override;
  Result<std::shared_ptr<node::SendableFile>> open_to_send(const std::string& path) override;
  Result<std::string> system_path(const std::string& path) override;
  Result<storage::Space> space() override;
  Result<> lock(const std::string& path) override;

  // Asynchronous writes reach the disk (without being durable), but complete only after release().
  void hold() { is_held_ = true; }
  void release();
  [[nodiscard]] std::size_t held() const { return held_.size(); }

 private:
  friend class MemoryFile;
  void finish(node::Task task);
  [[nodiscard]] bool holds_something(const std::string& directory) const;

  MemoryDisk& disk_;
  node::Loop& loop_;
  std::set<std::string> locks_;
  std::vector<node::Task> held_;
  bool is_held_ = false;
};

}  // namespace zraft::test
