// SPDX-License-Identifier: Apache-2.0
//
// See heap_trimmer.h.
#include "server/heap_trimmer.h"

#include <sys/prctl.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <thread>
#include <utility>

#ifdef ZRAFT_TCMALLOC
#include <gperftools/malloc_extension.h>
#else
#include <malloc.h>
#endif

namespace zraft::server {
namespace {

constexpr std::chrono::milliseconds usual_interval{1'000};
constexpr std::chrono::milliseconds short_interval{100};  // with little memory, which a burst can fragment in a second
constexpr std::chrono::seconds period{2};  // each snapshot frees a piece of the log, which a quiet node refills slowly
constexpr std::uint64_t little_memory = std::uint64_t{1} << 30;
constexpr std::uint64_t free_share = 16;  // this part of the memory may be free for a short time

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

// Each thread keeps free memory for itself, and trimming does not return that. The default limit for all threads is
// 32 MiB, and zraft is not faster with it.
void limit_thread_caches() {
#ifdef ZRAFT_TCMALLOC
  constexpr std::size_t all_threads_max = std::size_t{4} << 20;
  MallocExtension::instance()->SetNumericProperty("tcmalloc.max_total_thread_cache_bytes", all_threads_max);
#endif
}

}  // namespace

struct HeapTrimmer::Running {
  std::mutex mutex;
  std::condition_variable ends;
  bool is_ending = false;
  std::thread thread;

  void run(std::uint64_t memory);
};

void refuse_huge_pages() { ::prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL); }

std::size_t IdleHeap::take_sample(std::size_t free_bytes) {
  const std::size_t excess = free_bytes - std::min(free_bytes, free_bytes_max_);
  least_ = std::min(least_, free_bytes - excess);
  if (++samples_ < samples_per_period_) return excess;
  samples_ = 0;
  return excess + std::exchange(least_, SIZE_MAX);
}

void HeapTrimmer::Running::run(std::uint64_t memory) {
  const auto interval = memory < little_memory ? short_interval : usual_interval;
  IdleHeap idle(memory / free_share, period / interval);
  std::unique_lock lock(mutex);
  while (!ends.wait_for(lock, interval, [this] { return is_ending; })) {
    if (const std::size_t bytes = idle.take_sample(free_heap_bytes()); bytes > 0) return_free_memory(bytes);
  }
}

HeapTrimmer::HeapTrimmer(std::uint64_t memory) : running_(std::make_unique<Running>()) {
  limit_thread_caches();
  running_->thread = std::thread([&running = *running_, memory] { running.run(memory); });
}

HeapTrimmer::~HeapTrimmer() {
  {
    const std::lock_guard lock(running_->mutex);
    running_->is_ending = true;
  }
  running_->ends.notify_all();
  running_->thread.join();
}

}  // namespace zraft::server
