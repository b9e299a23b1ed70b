// SPDX-License-Identifier: Apache-2.0
//
// Opens and closes a ring of io_uring, for the log and for sockets. Only a build with liburing includes this file.
#pragma once

#include <liburing.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <initializer_list>
#include <system_error>

#include "zraft/base/result.h"

namespace zraft::node {

// Avoids a false report of ThreadSanitizer, also in a user's program. A new ring may reuse the addresses of a ring that
// another thread has closed. ThreadSanitizer misses that reuse, because liburing maps rings without the C library. This
// call makes all uses of the old ring happen before those of the new ring.
inline void order_rings() {
  static std::atomic<unsigned> changes;
  changes.fetch_add(1, std::memory_order_acq_rel);
}

inline void close_ring(io_uring& ring) {
  order_rings();
  io_uring_queue_exit(&ring);
}

// After a failure, the ring is not open.
inline Result<> open_ring(io_uring& ring, unsigned entries, std::initializer_list<int> operations) {
  if (const int error = io_uring_queue_init(entries, &ring, 0); error < 0) {
    return fail(Code::unsupported, "io_uring_setup: " + std::system_category().message(-error));
  }
  order_rings();
  io_uring_probe* probe = io_uring_get_probe_ring(&ring);
  const auto is_known = [probe](int operation) { return io_uring_opcode_supported(probe, operation) != 0; };
  // seccomp may forbid each system call of io_uring separately, so io_uring_enter is tested too.
  const bool is_enough = probe != nullptr && std::ranges::all_of(operations, is_known) &&
                         ::syscall(SYS_io_uring_enter, ring.ring_fd, 0, 0, 0, nullptr, 0L) == 0;
  io_uring_free_probe(probe);
  if (is_enough) return {};
  close_ring(ring);
  return fail(Code::unsupported, "io_uring: this kernel lacks or forbids an operation that is needed");
}

}  // namespace zraft::node
