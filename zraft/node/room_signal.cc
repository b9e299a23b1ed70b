// SPDX-License-Identifier: Apache-2.0
//
// See room_signal.h. A waiter sets `is_awaited_` on its signals before it checks for free capacity, so it misses
// nothing that another thread frees later.
#include "zraft/node/room_signal.h"

namespace zraft::node {

void RoomSignal::wake_all() {
  if (!is_awaited_.exchange(false)) return;
  const std::lock_guard lock(mutex_);
  for (const auto& [number, waiter] : waiters_) waiter->wake();
}

RoomWaiter::~RoomWaiter() {
  leave_signals();
  loop_.cancel(timer_);
}

// The first wait for a signal always schedules a retry, because the signal may have been notified between the caller's
// check for capacity and this call.
void RoomWaiter::wait(const std::shared_ptr<RoomSignal>& signal) {
  is_waiting_ = true;
  const auto [entry, is_new] = signals_.try_emplace(signal);
  if (!is_new) return;
  {
    const std::lock_guard lock(signal->mutex_);
    entry->second = ++signal->last_waiter_;
    signal->waiters_.emplace(entry->second, this);
  }
  wait_until(not_before_);
}

void RoomWaiter::wait_until(Instant deadline) {
  if (due_ <= deadline) return;
  loop_.cancel(timer_);
  due_ = deadline;
  timer_ = loop_.wake_at(deadline, [this] { retry_now(); });
}

void RoomWaiter::wake() {
  if (is_woken_.exchange(true)) return;
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    is_woken_ = false;
    if (is_waiting_) wait_until(not_before_);
  });
}

// Returns the earliest time for the next retry. A waiter retries at most once per `pause_`, and each waiter has its own
// offset within the pause. If all waiters retried together, capacity freed just afterwards would stay unused for a
// whole pause. Multiples of the golden ratio spread the offsets evenly.
Instant RoomWaiter::next_turn() const {
  const std::uint64_t number = signals_.empty() ? 0 : signals_.begin()->second;
  const Duration phase = pause_ * static_cast<std::int64_t>(number * 40'503 % 65'536) / 65'536;
  const Instant now = loop_.now();
  return now + pause_ - Duration::nanoseconds((now + phase).ns % pause_.ns);
}

void RoomWaiter::retry_now() {
  timer_ = {};
  due_ = Instant::never();
  not_before_ = next_turn();
  is_waiting_ = false;
  for (const auto& [signal, number] : signals_) signal->is_awaited_ = true;
  const auto life = lifetime_.watch();
  Task retry = std::move(retry_);
  retry();
  if (life.is_over()) return;
  retry_ = std::move(retry);
  if (!is_waiting_) leave_signals();
}

void RoomWaiter::leave_signals() {
  for (const auto& [signal, number] : signals_) {
    const std::lock_guard lock(signal->mutex_);
    signal->waiters_.erase(number);
  }
  signals_.clear();
}

}  // namespace zraft::node
