// SPDX-License-Identifier: Apache-2.0
//
// Wakes what waits for room, such as memory. Whoever frees some notifies the signal, and each waiter then looks whether
// there is enough for it. Nothing runs while nothing is freed.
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

// Thread-safe.
class RoomSignal {
 public:
  void notify() {
    if (is_awaited_) wake_all();
  }

 private:
  friend RoomWaiter;
  void wake_all();

  std::atomic<bool> is_awaited_ = false;          // a waiter has looked since the last notification
  std::mutex mutex_;                              // guards the members below
  std::map<std::uint64_t, RoomWaiter*> waiters_;  // oldest first
  std::uint64_t last_waiter_ = 0;
};

// For one loop, which must outlive it.
class RoomWaiter {
 public:
  // `retry` must ask again for what it still waits for. It may destroy this object. It runs about once in `pause` at
  // most, because a busy node frees something all the time. Requires: the pause is positive.
  RoomWaiter(Loop& loop, Duration pause, Task retry) : loop_(loop), pause_(pause), retry_(std::move(retry)) {}
  ~RoomWaiter();
  RoomWaiter(const RoomWaiter&) = delete;
  RoomWaiter& operator=(const RoomWaiter&) = delete;
  RoomWaiter(RoomWaiter&&) = delete;
  RoomWaiter& operator=(RoomWaiter&&) = delete;

  // Asks for a retry when the signal is notified. Call it after finding too little room.
  void wait(const std::shared_ptr<RoomSignal>& signal);
  // Asks for a retry at this time, unless there is an earlier one.
  void wait_until(Instant deadline);

 private:
  friend RoomSignal;
  void wake();  // from any thread
  [[nodiscard]] Instant next_turn() const;
  void retry_now();
  void leave_signals();

  Loop& loop_;
  const Duration pause_;
  Task retry_;
  std::map<std::shared_ptr<RoomSignal>, std::uint64_t> signals_;  // with the number of this waiter there
  std::atomic<bool> is_woken_ = false;
  bool is_waiting_ = false;
  Instant not_before_;
  TimerId timer_;
  Instant due_ = Instant::never();  // of the timer
  Lifetime lifetime_;
};

}  // namespace zraft::node
