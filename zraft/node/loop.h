// SPDX-License-Identifier: Apache-2.0
//
// Seam: the event loop of one shard, and its clock. Real: net/event_loop. Simulated: sim/world, with virtual time. All
// code of a shard runs on its loop, one task at a time, so it needs no locks.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/base/time.h"

namespace zraft::node {

using Task = MoveOnlyFunction<void()>;

struct TimerId {
  std::uint64_t value = 0;  // 0: no timer
  Instant when = {};        // of a timer of net/event_loop
  friend bool operator==(TimerId, TimerId) = default;
};

class Loop {
 public:
  virtual ~Loop() = default;

  // Monotonic, and includes the time in which the machine was suspended. In the simulator, the time does not change
  // during a task. Other threads may call it.
  [[nodiscard]] virtual Instant now() const = 0;

  // A value that now() has had in this turn of the loop. It costs nothing, and is good enough for timers, deadlines and
  // statistics. A lease needs now(), because the process may have been paused since. Only for the thread of the loop.
  [[nodiscard]] virtual Instant turn_time() const { return now(); }

  // Runs `task` after the current one, in the order of the calls. Other threads may call it.
  virtual void post(Task task) = 0;

  // Runs `task` once, at `when` or as soon after it as possible, but never before this function returns.
  virtual TimerId wake_at(Instant when, Task task) = 0;

  // After this call the task does not run. No effect if the timer has run, was cancelled, or is 0.
  virtual void cancel(TimerId timer) = 0;

  // Calls `ready` when operations of this io_uring may be complete, until forget(). Returns false if this loop cannot
  // do that, as in the simulator.
  virtual bool on_completions(int ring, std::function<void()> ready) {
    (void)ring, (void)ready;
    return false;
  }
  // Call this before the descriptor is closed. No effect if it is not watched.
  virtual void forget(int descriptor) { (void)descriptor; }
};

// Lets a callback check whether its owner still exists. The callback captures watch(), and calls is_over() before it
// uses the owner. For one thread only.
class Lifetime {
 public:
  class Watch {
   public:
    explicit Watch(std::weak_ptr<const int> token) : token_(std::move(token)) {}
    [[nodiscard]] bool is_over() const { return token_.expired(); }

   private:
    std::weak_ptr<const int> token_;
  };

  Lifetime() : token_(std::make_shared<const int>(0)) {}
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;
  [[nodiscard]] Watch watch() const { return Watch(token_); }

 private:
  std::shared_ptr<const int> token_;
};

}  // namespace zraft::node
