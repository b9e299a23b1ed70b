// SPDX-License-Identifier: Apache-2.0
//
// liburing maps a ring without the C library. So ThreadSanitizer does not notice when a new ring gets the addresses of
// one that another thread has closed, and would report a race between the users of the two, also in a user's program.
#pragma once

#include <atomic>

namespace zraft::node {

// Called before a ring is closed, and after one was opened. The uses of the old one then happen before those of the
// new.
inline void order_rings() {
  static std::atomic<unsigned> changes;
  changes.fetch_add(1, std::memory_order_acq_rel);
}

}  // namespace zraft::node
