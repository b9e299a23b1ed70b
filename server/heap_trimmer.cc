// SPDX-License-Identifier: Apache-2.0
//
// See heap_trimmer.h.
#include "server/heap_trimmer.h"

#include <sys/prctl.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <thread>
#include <utility>

#ifdef ZRAFT_TCMALLOC
#include <gperftools/malloc_extension.h>
#else
#include <malloc.h>
#endif

namespace zraft::server {

#ifdef ZRAFT_TCMALLOC

std::size_t free_heap_bytes() {
  std::size_t bytes = 0;
  MallocExtension::instance()->GetNumericProperty("tcmalloc.pageheap_free_bytes", &bytes);
  return bytes;
}

// Large allocations of all threads wait while memory is returned, so it goes in steps.
void return_free_memory(std::size_t bytes) {
  constexpr std::size_t step_bytes = std::size_t{4} << 20;
  constexpr std::chrono::microseconds step_pause{200};
  for (; bytes > 0; bytes -= std::min(bytes, step_bytes)) {
    MallocExtension::instance()->ReleaseToSystem(std::min(bytes, step_bytes));
    std::this_thread::sleep_for(step_pause);
  }
}

#else

// glibc cannot tell its free memory cheaply, and returns all or nothing. So its heap is trimmed once in each period.
std::size_t free_heap_bytes() { return 1; }
void return_free_memory(std::size_t /*bytes*/) { ::malloc_trim(0); }

#endif

// The default limit for all threads is 32 MiB, and zraft is not faster with it.
void limit_thread_caches() {
#ifdef ZRAFT_TCMALLOC
  constexpr std::size_t all_threads_max = std::size_t{4} << 20;
  MallocExtension::instance()->SetNumericProperty("tcmalloc.max_total_thread_cache_bytes", all_threads_max);
#endif
}

void refuse_huge_pages() { ::prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL); }

std::size_t IdleHeap::take_sample(std::size_t free_bytes) {
  const std::size_t excess = free_bytes - std::min(free_bytes, free_bytes_max_);
  least_ = std::min(least_, free_bytes - excess);
  if (++samples_ < samples_per_period_) return excess;
  samples_ = 0;
  return excess + std::exchange(least_, SIZE_MAX);
}

}  // namespace zraft::server
