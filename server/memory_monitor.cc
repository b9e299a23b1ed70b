// SPDX-License-Identifier: Apache-2.0
//
// See memory_monitor.h.
#include "server/memory_monitor.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <sstream>
#include <utility>

#include "server/heap_trimmer.h"
#include "server/memory_limit.h"
#include "zraft/node/thread_name.h"

namespace zraft::server {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds usual_interval{1'000};
// The interval between measurements if the memory limit is below `little_memory`. On such a node, a burst of requests
// can fragment the heap within a second.
constexpr std::chrono::milliseconds short_interval{100};
// Measurements become more frequent by this factor while the usage in the MemoryAccount is changing.
constexpr std::int64_t busy_measurements = 10;
// How long heap memory may stay unused before it is returned to the system. For example, a snapshot frees a part of the
// log, and a quiet node does not need that memory again for a long time.
constexpr std::chrono::seconds period{2};
constexpr std::chrono::seconds limit_interval{2};
// The interval between calls of MemoryAccount::end_period(). Untracked memory that stays in use for a whole interval,
// such as heap fragmentation, counts as permanently used.
constexpr std::chrono::milliseconds lasting_time{400};
constexpr std::int64_t little_memory = std::int64_t{2} << 30;
constexpr std::int64_t free_share = 16;  // up to 1/16 of the memory limit may briefly stay in the heap unused

// Returns the process's resident anonymous memory, which the kernel cannot reclaim, or 0 if unknown. `sizes`: a
// descriptor of /proc/self/statm.
std::uint64_t anonymous_bytes(int sizes) {
  std::array<char, 128> text{};
  if (::pread(sizes, text.data(), text.size() - 1, 0) <= 0) return 0;
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t of_files = 0;
  std::istringstream(text.data()) >> mapped >> resident >> of_files;
  return (resident - std::min(resident, of_files)) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace

// Starts the thread with all signals blocked. The node may set up its signal handling only later, and no signal must be
// delivered to this thread.
MemoryMonitor::MemoryMonitor(std::shared_ptr<node::MemoryAccount> account, Options options)
    : account_(std::move(account)),
      options_(std::move(options)),
      sizes_(::open("/proc/self/statm", O_RDONLY | O_CLOEXEC)) {
  limit_thread_caches();
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread([this] { run(); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

MemoryMonitor::~MemoryMonitor() {
  {
    const std::scoped_lock lock(mutex_);
    is_ending_ = true;
  }
  ends_.notify_all();
  thread_.join();
  if (sizes_ >= 0) ::close(sizes_);
}

void MemoryMonitor::run() {
  node::name_thread("memory");
  while (run_with_limit(account_->limit())) {
  }
}

// Measures the memory periodically. Returns true when the memory limit changes, and false when the monitor ends.
bool MemoryMonitor::run_with_limit(std::int64_t limit) {
  const auto interval = limit < little_memory ? short_interval : usual_interval;
  IdleHeap idle(static_cast<std::size_t>(limit / free_share), period / interval);
  Clock::time_point next_sample = Clock::now() + interval;
  Clock::time_point next_limit = Clock::now() + limit_interval;
  Clock::time_point period_ends = Clock::now();
  Clock::time_point busy_until = next_sample;
  std::int64_t drawn = 0;
  std::unique_lock lock(mutex_);
  while (!is_ending_) {
    measure();
    const Clock::time_point now = Clock::now();
    if (const std::int64_t before = std::exchange(drawn, account_->drawn()); before != drawn) busy_until = now + period;
    if (next_sample <= now) {
      next_sample = now + interval;
      if (const std::size_t bytes = idle.take_sample(free_heap_bytes()); bytes > 0) return_free_memory(bytes);
    }
    if (period_ends <= now) {
      period_ends = now + lasting_time;
      account_->end_period();
    }
    if (options_.follows_limit && next_limit <= now) {
      next_limit = now + limit_interval;
      follow_limit();
      if (account_->limit() != limit) return true;
    }
    ends_.wait_for(lock, now < busy_until ? interval / busy_measurements : interval, [this] { return is_ending_; });
  }
  return false;
}

// Reports the process's memory, minus the free heap memory, to the MemoryAccount. Free heap memory is still resident,
// so this function returns it to the system if the process holds more than three quarters of the limit.
void MemoryMonitor::measure() {
  const std::uint64_t held = anonymous_bytes(sizes_);
  const std::size_t unused = free_heap_bytes();
  account_->note_measured(held - std::min<std::uint64_t>(held, unused));
  const std::int64_t limit = account_->limit();
  if (account_->free() < limit / 4) options_.give_way();
  if (unused > 1 && std::cmp_greater(held, limit / 4 * 3)) return_free_memory(unused);
}

void MemoryMonitor::follow_limit() {
  const std::optional<std::uint64_t> memory = usable_memory_if_readable();
  if (!memory || std::cmp_equal(*memory, account_->limit())) return;
  account_->set_limit(*memory);
  if (options_.log) options_.log(LogLevel::info, "this node may now use " + mebibytes_of(*memory) + " of memory");
}

}  // namespace zraft::server
