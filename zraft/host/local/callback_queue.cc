// SPDX-License-Identifier: Apache-2.0
//
// See callback_queue.h. The duration of a callback is measured by counting periodic checks on the loop, so that a pause
// of the whole process does not count.
#include "zraft/host/local/callback_queue.h"

#include <algorithm>

#include "zraft/client/callback_guard.h"

namespace zraft::host {
namespace {

constexpr Duration callback_check_interval = Duration::milliseconds(100);
constexpr int callback_checks_max = 20;

// Identifies the callback that is running on this thread. If callbacks of one queue are nested, which finish() can
// cause, this is the outermost one.
struct CallbackOfThread {
  const CallbackQueue* queue = nullptr;
  std::uint64_t number = 0;
};
thread_local CallbackOfThread callback_of_thread;

}  // namespace

void CallbackQueue::add_all(std::span<Callback> callbacks) {
  const std::lock_guard lock(mutex_);
  for (Callback& callback : callbacks) waiting_.emplace_back(++added_, std::move(callback));
  if (!has_runner_ && !callbacks.empty()) start_runner();
}

std::uint64_t CallbackQueue::current() const {
  return callback_of_thread.queue == this ? callback_of_thread.number : 0;
}

// --- these functions require that the mutex is held ---

void CallbackQueue::start_runner() {
  has_runner_ = true;
  pool_.run([self = shared_from_this(), runner = ++runners_] { self->run_all(runner); }, nullptr);
  if (std::exchange(is_watched_, true)) return;
  loop_.post([self = shared_from_this()] { self->check_blocked(0, 0); });
}

// Picks the callback to run next. If a callback is blocked, the results of its own requests come first, because it may
// be waiting for them. Two event callbacks (such as on_change) never run at the same time.
CallbackQueue::Place CallbackQueue::next() {
  if (running_.empty()) return waiting_.begin();
  const auto is_awaited = [this](const Waiting& one) {
    return std::ranges::find(running_, one.callback.asked_in, &Running::number) != running_.end();
  };
  if (const auto awaited = std::ranges::find_if(waiting_, is_awaited); awaited != waiting_.end()) return awaited;
  const bool is_in_event = std::ranges::any_of(running_, &Running::is_event);
  return std::ranges::find_if(waiting_, [&](const Waiting& one) { return !is_in_event || !one.callback.is_event; });
}

// Runs the queue entry at `place`. An entry that holds several callbacks (a Series) stays in the queue until its last
// callback has started. So if one of them blocks, another thread can run the rest.
void CallbackQueue::run(const Place& place, std::unique_lock<std::mutex>& lock) {
  const std::uint64_t number = place->number;
  const char* const name = place->callback.name;
  node::Task task = std::move(place->callback.task);
  const std::shared_ptr<Series> series = place->callback.series;
  const bool is_alone = running_.empty();
  running_.emplace_back(number, std::this_thread::get_id(), name, place->callback.is_event, series.get());
  if (series == nullptr) place == waiting_.begin() ? waiting_.pop_front() : static_cast<void>(waiting_.erase(place));
  ++started_;
  lock.unlock();
  const CallbackOfThread before = callback_of_thread;
  if (before.queue != this) callback_of_thread = {.queue = this, .number = number};
  if (series != nullptr) {
    run_series(name, *series, is_alone);
  } else if (const Result<> ran = client::call_guarded(name, task); !ran) {
    complain_(ran.error().text);
  }
  task = nullptr;  // destroy it outside the lock, because its destructor runs code of the program
  callback_of_thread = before;
  lock.lock();
  if (series != nullptr && series->next_ >= series->size()) {
    const auto found = std::ranges::lower_bound(waiting_, number, {}, &Waiting::number);
    if (found != waiting_.end() && found->number == number) waiting_.erase(found);
  }
  const auto is_own = [number](const Running& one) {
    return one.number == number && one.thread == std::this_thread::get_id();
  };
  running_.erase(std::prev(std::ranges::find_if(running_.rbegin(), running_.rend(), is_own).base()));
  has_run_.notify_all();
}

// Runs the remaining callbacks of `series`, or only the next one if `runs_all` is false. `runs_all` is false while
// another callback is blocked, so that a result for which that callback waits can run as soon as it arrives. Requires:
// the mutex is not held.
void CallbackQueue::run_series(const char* name, Series& series, bool runs_all) {
  const std::uint64_t runner = runners_;
  const std::size_t size = series.size();
  const auto run_some = [&] {
    for (std::size_t at = series.next_++; at < size; at = series.next_++) {
      series.run(at);
      if (!runs_all || runners_.load(std::memory_order_relaxed) != runner) return;
    }
  };
  if (const Result<> ran = client::call_guarded(name, run_some); !ran) complain_(ran.error().text);
}

// --- these functions lock the mutex themselves ---

void CallbackQueue::run_all(std::uint64_t runner) {
  std::unique_lock lock(mutex_);
  while (runner == runners_) {
    const Place place = next();
    if (place == waiting_.end()) {
      has_runner_ = false;
      return;
    }
    run(place, lock);
  }
  // A newer runner took over while this one was blocked. The newer runner may have ended and left events queued.
  if (!has_runner_ && !waiting_.empty()) start_runner();
}

void CallbackQueue::finish(Until until) {
  std::unique_lock lock(mutex_);
  const std::uint64_t last = until == Until::is_empty ? UINT64_MAX : added_;
  const bool is_inside = current() != 0;
  const auto runs_elsewhere = [last](const Running& one) {
    return one.number <= last && one.thread != std::this_thread::get_id();
  };
  for (;;) {
    const bool has_waiting = !waiting_.empty() && waiting_.front().number <= last;
    if (has_waiting && is_inside) {
      run(waiting_.begin(), lock);
    } else if (has_waiting || std::ranges::any_of(running_, runs_elsewhere)) {
      has_run_.wait(lock);
    } else {
      return;
    }
  }
}

// Runs periodically. If a callback has blocked for too long, reports it, and starts another task on the pool to run the
// later callbacks. `checks` counts the consecutive checks that have found the same callback running.
void CallbackQueue::check_blocked(std::uint64_t started_before, int checks) {
  std::unique_lock lock(mutex_);
  is_watched_ = has_runner_;
  if (!is_watched_) return;
  const auto unreported = std::ranges::find(running_, false, &Running::is_reported);
  std::uint64_t started = started_;
  for (const Running& running : running_) started += running.series == nullptr ? 0 : running.series->next_ << 32U;
  checks = started == started_before && unreported != running_.end() ? checks + 1 : 0;
  loop_.wake_at(loop_.now() + callback_check_interval,
                [self = shared_from_this(), started, checks] { self->check_blocked(started, checks); });
  if (checks != callback_checks_max) return;
  const std::string name = unreported->name;
  for (Running& running : running_) running.is_reported = true;
  lock.unlock();
  complain_(name +
            " has blocked for 2 s, so the later callbacks of its handle now run beside it; wait for futures and do "
            "slow work on a thread of your own");
  lock.lock();
  if (std::ranges::any_of(running_, &Running::is_reported)) start_runner();
}

}  // namespace zraft::host
