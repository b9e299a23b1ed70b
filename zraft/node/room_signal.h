// SPDX-License-Identifier: Apache-2.0
//
// Wakes tasks that wait for free capacity, such as memory. Code that frees capacity notifies the RoomSignal, and each
// RoomWaiter then checks whether there is enough for it. Nothing runs while nothing is freed.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "zraft/node/loop.h"

namespace zraft::node {

class RoomWaiter;

// Wakes the RoomWaiters that wait for some capacity, such as memory, when it is freed. Thread-safe.
class RoomSignal {
 public:
  void notify() {
    if (is_awaited_) wake_all();
  }

 private:
  friend RoomWaiter;
  void wake_all();

  // True if a waiter has checked for free capacity since the last notify(), so the next notify() must wake the waiters.
  std::atomic<bool> is_awaited_ = false;
  std::mutex mutex_;                              // guards the members below
  std::map<std::uint64_t, RoomWaiter*> waiters_;  // oldest first
  std::uint64_t last_waiter_ = 0;
};

// Retries a task when a RoomSignal is notified. Runs on one loop, which must outlive this object.
class RoomWaiter {
 public:
  // `retry` is the task to retry. If the task must wait longer, it must call wait() or wait_until() again. The task may
  // destroy this object. Signals run the task at most about once per `pause`, because a busy node notifies them all the
  // time. Requires: `pause` is positive.
  RoomWaiter(Loop& loop, Duration pause, Task retry) : loop_(loop), pause_(pause), retry_(std::move(retry)) {}
  ~RoomWaiter();
  RoomWaiter(const RoomWaiter&) = delete;
  RoomWaiter& operator=(const RoomWaiter&) = delete;
  RoomWaiter(RoomWaiter&&) = delete;
  RoomWaiter& operator=(RoomWaiter&&) = delete;

  // Schedules a retry for when the signal is notified. Call it after finding too little free capacity.
  void wait(const std::shared_ptr<RoomSignal>& signal);
  // Schedules a retry at `deadline`, unless an earlier retry is scheduled.
  void wait_until(Instant deadline);

 private:
  friend RoomSignal;
  void wake();  // schedules a retry after a signal was notified; any thread may call it
  [[nodiscard]] Instant next_turn() const;
  void retry_now();
  void leave_signals();

  Loop& loop_;
  const Duration pause_;
  Task retry_;
  // The signals for which this waiter waits, each with this waiter's key in RoomSignal::waiters_.
  std::map<std::shared_ptr<RoomSignal>, std::uint64_t> signals_;
  std::atomic<bool> is_woken_ = false;
  bool is_waiting_ = false;
  Instant not_before_;
  TimerId timer_;
  Instant due_ = Instant::never();  // when `timer_` fires
  Lifetime lifetime_;
};

}  // namespace zraft::node
