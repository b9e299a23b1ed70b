// SPDX-License-Identifier: Apache-2.0
//
// Asynchronous writes for storage/real_files, through io_uring or a thread. A transfer is started and finished on the
// loop. In between, only the implementation may access it.
#pragma once

#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/node/loop.h"

namespace zraft::storage {

// Closes the file descriptor when it is destroyed.
class Descriptor {
 public:
  explicit Descriptor(int fd, std::string path = {}) : fd_(fd), path_(std::move(path)) {}
  ~Descriptor();
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  [[nodiscard]] int get() const { return fd_; }
  [[nodiscard]] const std::string& path() const { return path_; }  // for error messages

 private:
  const int fd_;
  const std::string path_;
};

// Describes an error of the operating system. The code is no_space if the disk is full, busy if no file descriptor is
// free, otherwise io.
[[nodiscard]] Error system_error(const std::string& what, int number);

struct Transfer {
  enum class Sync : std::uint8_t {
    none,
    this_write,  // RWF_DSYNC: makes this write durable
    file,        // fdatasync after the write: makes earlier writes durable too
  };

  std::shared_ptr<Descriptor> file;
  std::uint64_t offset = 0;
  std::vector<iovec> parts;            // the data that remains to be written
  std::shared_ptr<const void> memory;  // owns the memory of the parts
  Sync sync = Sync::none;
  MoveOnlyFunction<void(Result<>)> done;

  std::size_t first = 0;  // index of the first remaining part
  // Removes written bytes from the parts.
  void advance(std::size_t bytes);
  [[nodiscard]] bool is_written() const { return first == parts.size(); }
  [[nodiscard]] int part_count() const;  // for one call
  [[nodiscard]] iovec* part() { return parts.data() + first; }
};

class AsyncIo {
 public:
  // Waits for transfers in progress.
  virtual ~AsyncIo() = default;
  virtual void start(std::unique_ptr<Transfer> transfer) = 0;
  [[nodiscard]] virtual bool wants_direct() const = 0;  // true if writes that bypass the page cache are faster
};

std::unique_ptr<AsyncIo> make_thread_io(node::Loop& loop);
// Errors: unsupported, with the error of the kernel.
Result<std::unique_ptr<AsyncIo>> make_ring_io(node::Loop& loop);

}  // namespace zraft::storage
