// SPDX-License-Identifier: Apache-2.0
//
// See worker_pool.h. While tasks wait, a timer of the loop checks whether any has started.
#include "zraft/net/worker_pool.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "zraft/node/thread_name.h"

namespace zraft::net {

struct WorkerPool::Impl : std::enable_shared_from_this<Impl> {
  struct Job {
    node::Task work;
    node::Task then;
  };

  Impl(node::Loop& its_loop, Growth its_growth) : loop(its_loop), growth(std::move(its_growth)) {}
  void stop();
  [[nodiscard]] Result<> add_threads(std::size_t count, bool is_further);
  void work_until_stopped(bool is_further);
  void retire(std::unique_lock<std::mutex>& lock);
  void look_later();
  void look(std::uint64_t started_before);

  node::Loop& loop;
  const Growth growth;
  std::mutex mutex;  // guards the members below
  std::condition_variable changed;
  std::deque<Job> jobs;
  bool is_stopping = false;
  std::vector<std::thread> threads;
  std::thread retired;        // the last thread that has ended; the next one joins it
  std::size_t working = 0;    // threads that run a job
  std::uint64_t started = 0;  // jobs
  bool is_watched = false;    // look() will run
};

// Requires: the mutex is held.
Result<> WorkerPool::Impl::add_threads(std::size_t count, bool is_further) {
  try {
    for (; count > 0; --count) threads.emplace_back([this, is_further] { work_until_stopped(is_further); });
  } catch (const std::system_error& error) {
    return fail(Code::io, std::string("cannot start a thread: ") + error.what());
  }
  return {};
}

void WorkerPool::Impl::work_until_stopped(bool is_further) {
  node::name_thread(growth.job);
  if (growth.on_start) growth.on_start();
  const auto has_news = [this] { return is_stopping || !jobs.empty(); };
  std::unique_lock lock(mutex);
  for (;;) {
    if (!is_further) changed.wait(lock, has_news);
    if (!has_news() && !changed.wait_for(lock, std::chrono::nanoseconds(growth.idle_max.ns), has_news)) {
      return retire(lock);
    }
    if (is_stopping) return;
    Job job = std::move(jobs.front());
    jobs.pop_front();
    ++started;
    ++working;
    lock.unlock();
    job.work();
    if (job.then != nullptr) loop.post([job = std::move(job)]() mutable { job.then(); });
    job = {};
    lock.lock();
    --working;
  }
}

void WorkerPool::Impl::retire(std::unique_lock<std::mutex>& lock) {
  const auto self = std::ranges::find(threads, std::this_thread::get_id(), &std::thread::get_id);
  std::thread before = std::exchange(retired, std::move(*self));
  threads.erase(self);
  lock.unlock();
  if (before.joinable()) before.join();
}

// Requires: the mutex is held, and this is the loop's thread.
void WorkerPool::Impl::look_later() {
  loop.wake_at(loop.now() + growth.patience, [weak = weak_from_this(), before = started] {
    if (const auto pool = weak.lock()) pool->look(before);
  });
}

// The number of threads at most doubles, because the waiting jobs may all be short. If the system has no more threads,
// the next look tries again.
void WorkerPool::Impl::look(std::uint64_t started_before) {
  const std::lock_guard lock(mutex);
  is_watched = !jobs.empty() && !is_stopping;
  if (!is_watched) return;
  if (started == started_before && working == threads.size()) {
    const std::size_t count = std::min({jobs.size(), threads.size(), growth.threads_max - threads.size()});
    static_cast<void>(add_threads(count, /*is_further=*/true));
  }
  look_later();
}

void WorkerPool::Impl::stop() {
  {
    const std::lock_guard lock(mutex);
    is_stopping = true;
  }
  changed.notify_all();
  for (std::thread& thread : threads) thread.join();
  if (retired.joinable()) retired.join();
}

WorkerPool::WorkerPool(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
WorkerPool::~WorkerPool() { impl_->stop(); }

Result<std::unique_ptr<WorkerPool>> WorkerPool::start(node::Loop& loop, std::size_t threads) {
  return start(loop, threads, {});
}

Result<std::unique_ptr<WorkerPool>> WorkerPool::start(node::Loop& loop, std::size_t threads, Growth growth) {
  if (growth.threads_max <= threads) growth.threads_max = 0;
  std::unique_ptr<WorkerPool> pool(new WorkerPool(std::make_shared<Impl>(loop, std::move(growth))));
  const std::lock_guard lock(pool->impl_->mutex);
  if (const Result<> added = pool->impl_->add_threads(threads, /*is_further=*/false); !added) return fail(added);
  return pool;
}

std::size_t WorkerPool::threads() const {
  const std::lock_guard lock(impl_->mutex);
  return impl_->threads.size();
}

void WorkerPool::run(node::Task work, node::Task then) {
  bool is_to_watch = false;
  {
    const std::lock_guard lock(impl_->mutex);
    impl_->jobs.push_back({std::move(work), std::move(then)});
    const bool must_wait = impl_->working + impl_->jobs.size() > impl_->threads.size();
    is_to_watch = must_wait && impl_->growth.threads_max > 0 && !std::exchange(impl_->is_watched, true);
  }
  impl_->changed.notify_one();
  if (!is_to_watch) return;
  impl_->loop.post([weak = std::weak_ptr(impl_)] {
    const auto pool = weak.lock();
    if (pool == nullptr) return;
    const std::lock_guard lock(pool->mutex);
    pool->look_later();
  });
}

}  // namespace zraft::net
