// SPDX-License-Identifier: Apache-2.0
//
// The implementation with io_uring, which the loop alone uses. The kernel reports completions through the descriptor of
// the ring, so a write needs no other thread.
#include <liburing.h>

#include <algorithm>
#include <cerrno>
#include <thread>
#include <utility>
#include <vector>

#include "zraft/base/check.h"
#include "zraft/node/ring.h"
#include "zraft/storage/async_io.h"

namespace zraft::storage {
namespace {

constexpr unsigned ring_entries = 64;

class RingIo final : public AsyncIo {
 public:
  explicit RingIo(node::Loop& loop) : loop_(loop) {}

  // The kernel uses the memory of the transfers until they are complete.
  ~RingIo() override {
    if (!is_open_) return;
    loop_.forget(ring_.ring_fd);
    for (io_uring_cqe* completion = nullptr; !transfers_.empty();) {
      if (io_uring_wait_cqe(&ring_, &completion) != 0) continue;  // interrupted
      take(completion);
    }
    node::close_ring(ring_);
  }

  Result<> open() {
    if (Result<> opened = node::open_ring(ring_, ring_entries, {IORING_OP_WRITEV, IORING_OP_FSYNC}); !opened) {
      return opened;
    }
    is_open_ = loop_.on_completions(ring_.ring_fd, [this] { take_completions(); });
    if (is_open_) return {};
    node::close_ring(ring_);
    return fail(Code::unsupported, "io_uring: the event loop cannot wait for it");
  }

  void start(std::unique_ptr<Transfer> transfer) override { go_on(std::move(transfer)); }

  [[nodiscard]] bool wants_direct() const override { return true; }

 private:
  // Submits the next operation of a transfer: write the remaining data, then sync if requested.
  void go_on(std::unique_ptr<Transfer> owned) {
    Transfer& transfer = *owned;
    transfers_.push_back(std::move(owned));
    io_uring_sqe* entry = io_uring_get_sqe(&ring_);
    CHECK(entry != nullptr, "the submission queue is full, although entries are submitted at once");
    const int fd = transfer.file->get();
    if (transfer.is_written()) {
      io_uring_prep_fsync(entry, fd, IORING_FSYNC_DATASYNC);
    } else {
      const int flags = transfer.sync == Transfer::Sync::this_write ? RWF_DSYNC : 0;
      io_uring_prep_writev2(entry, fd, transfer.part(), static_cast<unsigned>(transfer.part_count()), transfer.offset,
                            flags);
    }
    io_uring_sqe_set_data(entry, &transfer);
    int submitted = 0;
    while ((submitted = io_uring_submit(&ring_)) == -EINTR || submitted == -EAGAIN || submitted == -EBUSY) {
      std::this_thread::yield();
    }
    CHECK(submitted == 1, "io_uring_submit refused: " + std::to_string(submitted));
  }

  std::unique_ptr<Transfer> take(io_uring_cqe* completion) {
    const auto found = std::ranges::find(transfers_, static_cast<Transfer*>(io_uring_cqe_get_data(completion)),
                                         &std::unique_ptr<Transfer>::get);
    io_uring_cqe_seen(&ring_, completion);
    std::unique_ptr<Transfer> taken = std::move(*found);
    transfers_.erase(found);
    return taken;
  }

  // No more than there are now, because each callback may start another transfer.
  void take_completions() {
    const auto watch = lifetime_.watch();
    io_uring_cqe* completion = nullptr;
    for (std::size_t left = transfers_.size(); left > 0 && io_uring_peek_cqe(&ring_, &completion) == 0; --left) {
      const int result = completion->res;
      on_complete(take(completion), result);
      if (watch.is_over()) return;  // P87
    }
  }

  void on_complete(std::unique_ptr<Transfer> owned, int result) {
    Transfer& transfer = *owned;
    if (result == -EINTR || result == -EAGAIN) return go_on(std::move(owned));
    const bool was_sync = transfer.is_written();
    if (result < 0) {
      const std::string what = transfer.file->path() + (was_sync ? ": fdatasync" : ": write");
      return transfer.done(std::unexpected(system_error(what, -result)));
    }
    if (!was_sync) {
      if (result == 0) return transfer.done(fail(Code::io, transfer.file->path() + ": write: nothing was written"));
      transfer.advance(static_cast<std::size_t>(result));
      if (!transfer.is_written() || transfer.sync == Transfer::Sync::file) return go_on(std::move(owned));
    }
    transfer.memory.reset();  // the callback begins the next write, which can use the same buffer
    transfer.done({});
  }

  node::Loop& loop_;
  io_uring ring_{};
  bool is_open_ = false;
  std::vector<std::unique_ptr<Transfer>> transfers_;  // in the kernel; they are few
  node::Lifetime lifetime_;
};

}  // namespace

Result<std::unique_ptr<AsyncIo>> make_ring_io(node::Loop& loop) {
  auto ring = std::make_unique<RingIo>(loop);
  if (auto opened = ring->open(); !opened) return fail(opened);
  return ring;
}

}  // namespace zraft::storage
