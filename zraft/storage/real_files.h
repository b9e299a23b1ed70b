// SPDX-License-Identifier: Apache-2.0
//
// The file system of the operating system, below one root directory. Writes of the log use io_uring if the kernel
// allows it (containers often forbid it), with O_DIRECT if the file system supports it. Otherwise a thread uses
// pwritev. The method is chosen at start. Durations of a durable write of 4 KiB to a preallocated file on ext4,
// including the way from and to the loop: io_uring 140 us, the thread 150 to 170 us, io_uring through the cache 200 us.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/node/loop.h"
#include "zraft/storage/file.h"

namespace zraft::storage {

class AsyncIo;
struct SpareBuffer;

class RealFiles final : public Files {
 public:
  enum class Method : std::uint8_t { automatic, io_uring, thread };

  // Creates `root` if necessary. Requires: `loop` outlives this object. Errors: io; unsupported if `method` is
  // io_uring and the kernel does not support it.
  static Result<std::unique_ptr<RealFiles>> make(node::Loop& loop, const std::string& root,
                                                 Method method = Method::automatic);
  // Creates nothing, so a `root` that is missing looks empty. For checks that only read.
  static Result<std::unique_ptr<RealFiles>> look_at(node::Loop& loop, const std::string& root,
                                                    Method method = Method::thread);
  ~RealFiles() override;  // waits for writes in progress; their `done` is not called

  [[nodiscard]] std::string_view method() const { return method_; }  // for log messages

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<bool> exists(const std::string& path) override;
  [[nodiscard]] Result<FileType> type_of(const std::string& path) override;
  [[nodiscard]] Result<std::uint64_t> size_of(const std::string& path) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;
  Result<> make_directory(const std::string& path) override;
  Result<> sync_directory(const std::string& directory) override;
  Result<> link(const std::string& from, const std::string& to) override;
  Result<std::shared_ptr<node::SendableFile>> open_to_send(const std::string& path) override;
  Result<std::string> system_path(const std::string& path) override;
  Result<Space> space() override;
  Result<> lock(const std::string& path) override;
  void in_parallel(std::size_t count, const std::function<void(std::size_t)>& job) override;

 private:
  RealFiles(std::string root, std::unique_ptr<AsyncIo> io, std::string method);
  [[nodiscard]] std::string full(const std::string& path) const;

  const std::string root_;
  const std::shared_ptr<SpareBuffer> spare_;
  std::atomic<std::uint64_t> written_ = 0;  // bytes, by File::write()
  std::unique_ptr<AsyncIo> io_;
  const std::string method_;
  std::vector<int> locks_;
};

}  // namespace zraft::storage
