// SPDX-License-Identifier: Apache-2.0
//
// See tcp_calls.h. With MSG_DONTWAIT, io_uring makes a call while it is submitted, like a system call would. So the
// results are there when io_uring_submit() returns.
#include "zraft/net/tcp_calls.h"

#include <cerrno>
#include <thread>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/net/tcp_writer.h"

#ifdef ZRAFT_URING
#include "zraft/node/ring.h"
#endif

namespace zraft::net {

#ifdef ZRAFT_URING

class TcpCalls::Ring {
 public:
  Ring() : is_open_(node::open_ring(ring_, calls_max, {IORING_OP_RECV})) {}
  ~Ring() {
    if (is_open_) node::close_ring(ring_);
  }
  Ring(const Ring&) = delete;
  Ring& operator=(const Ring&) = delete;

  // False if the kernel does not allow io_uring, or is older than 5.6.
  [[nodiscard]] bool can_receive() const { return is_open_; }

  void add(const Call& call, std::size_t number) {
    io_uring_sqe* entry = io_uring_get_sqe(&ring_);
    CHECK(entry != nullptr, "more than calls_max calls were added");
    const iovec* const first = call.message.msg_iov;
    if (!call.is_send) {
      io_uring_prep_recv(entry, call.socket, first->iov_base, first->iov_len, call.flags);
    } else if (call.message.msg_iovlen == 1) {  // the kernel need not copy a list
      io_uring_prep_send(entry, call.socket, first->iov_base, first->iov_len, call.flags);
    } else {
      io_uring_prep_sendmsg(entry, call.socket, &call.message, static_cast<unsigned>(call.flags));
    }
    io_uring_sqe_set_data64(entry, number);
  }

  void run(std::span<int> results) {
    for (std::size_t submitted = 0; submitted < results.size();) {
      const int count = io_uring_submit(&ring_);
      CHECK(count >= 0 || count == -EINTR || count == -EAGAIN || count == -EBUSY,
            "io_uring_submit refused: " + std::to_string(count));
      if (count > 0) {
        submitted += static_cast<std::size_t>(count);
      } else {
        std::this_thread::yield();
      }
    }
    for (std::size_t completed = 0; completed < results.size();) {
      io_uring_cqe* completion = nullptr;
      if (io_uring_wait_cqe(&ring_, &completion) != 0) continue;  // interrupted
      results[io_uring_cqe_get_data64(completion)] = completion->res;
      io_uring_cqe_seen(&ring_, completion);
      ++completed;
    }
  }

 private:
  io_uring ring_{};
  const bool is_open_;
};

#else

// A build without liburing behaves as on a kernel that does not allow io_uring.
class TcpCalls::Ring {
 public:
  [[nodiscard]] bool can_receive() { return false; }
  void add(const Call& /*call*/, std::size_t /*number*/) { UNREACHABLE("there is no ring"); }
  void run(std::span<int> /*results*/) { UNREACHABLE("there is no ring"); }
};

#endif

TcpCalls::TcpCalls(bool may_use_ring) : is_ring_refused_(!may_use_ring) {}
TcpCalls::~TcpCalls() = default;

void TcpCalls::send(int socket, const SendQueue& queue) {
  const NextBytes next(queue);
  add(socket, true, std::span(next.parts).first(next.count), next.flags);
}

void TcpCalls::send(int socket, BytesView bytes) {
  const iovec part{const_cast<char*>(bytes.data()), bytes.size()};
  add(socket, true, {&part, 1}, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void TcpCalls::receive(int socket, std::span<char> to) {
  const iovec part{to.data(), to.size()};
  add(socket, false, {&part, 1}, MSG_DONTWAIT);
}

void TcpCalls::add(int socket, bool is_send, std::span<const iovec> parts, int flags) {
  calls_.push_back(
      {.socket = socket, .is_send = is_send, .flags = flags, .first_vector = vectors_.size(), .message = {}});
  calls_.back().message.msg_iovlen = parts.size();
  vectors_.insert(vectors_.end(), parts.begin(), parts.end());
}

std::span<const int> TcpCalls::run() {
  for (Call& call : calls_) call.message.msg_iov = vectors_.data() + call.first_vector;
  results_.assign(calls_.size(), 0);
  if (calls_.size() > 1 && !is_ring_refused_ && ring_ == nullptr) {
    ring_ = std::make_unique<Ring>();
    is_ring_refused_ = !ring_->can_receive();
  }
  if (calls_.size() > 1 && !is_ring_refused_) {
    for (std::size_t at = 0; at < calls_.size(); ++at) ring_->add(calls_[at], at);
    ring_->run(results_);
  } else {
    for (std::size_t at = 0; at < calls_.size(); ++at) {
      Call& call = calls_[at];
      const ssize_t size = call.is_send ? ::sendmsg(call.socket, &call.message, call.flags)
                                        : ::recvmsg(call.socket, &call.message, call.flags);
      results_[at] = size < 0 ? -errno : static_cast<int>(size);
    }
  }
  calls_.clear();
  vectors_.clear();
  return results_;
}

}  // namespace zraft::net
