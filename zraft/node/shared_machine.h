// SPDX-License-Identifier: Apache-2.0
//
// Gives the three parts of a MachineRunner access to a member's state machine, one call at a time. A machine that may
// block runs on the Worker, so the loop never waits for it. Any other machine runs on the loop, except for the tasks
// that it reports as long (large_state.h).
//
// Everything runs on the loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "zraft/node/loop.h"
#include "zraft/node/machine.h"
#include "zraft/node/snapshots.h"
#include "zraft/node/worker.h"

namespace zraft::node {

// How long the state machine may apply entries or answer queries in one go. It finishes the entry or query in progress.
// The limit on the event loop is short, because heartbeats and votes wait meanwhile. On the worker thread, only queries
// and a shutdown wait, so the limit there is longer.
constexpr Duration batch_time_on_loop = Duration::milliseconds(2);
constexpr Duration batch_time_on_worker = Duration::milliseconds(50);

class SharedMachine {
 public:
  struct Seams {
    Loop& loop;
    Worker& worker;
    Snapshots& snapshots;
    std::shared_ptr<Machine> machine;  // shared, because a job on the worker may outlive this object
  };
  class Scheduler {
   public:
    virtual ~Scheduler() = default;
    virtual void pump() = 0;  // starts the next waiting tasks of the state machine, unless it is busy
    virtual void on_broken(const Error& why) = 0;
  };
  // The name and the start time of a state machine function that is running on the worker thread.
  struct Call {
    const char* function;
    Instant since;
  };

  // `applied`: the last entry that the machine contains. Requires: the scheduler outlives this object.
  SharedMachine(Seams seams, Scheduler& scheduler, raft::Index applied)
      : seams_(std::move(seams)),
        scheduler_(scheduler),
        may_block_(seams_.machine->may_block()),
        large_state_(seams_.machine->large_state()),
        applied_(applied) {}

  [[nodiscard]] Loop& loop() const { return seams_.loop; }
  [[nodiscard]] Worker& worker() const { return seams_.worker; }
  [[nodiscard]] Snapshots& snapshots() const { return seams_.snapshots; }
  [[nodiscard]] const std::shared_ptr<Machine>& machine() const { return seams_.machine; }
  [[nodiscard]] bool may_block() const { return may_block_; }
  [[nodiscard]] LargeState* large_state() const { return large_state_; }  // may be null
  [[nodiscard]] Lifetime::Watch watch() const { return lifetime_.watch(); }

  [[nodiscard]] raft::Index applied() const { return applied_; }
  void set_applied(raft::Index applied) { applied_ = applied; }

  [[nodiscard]] bool is_free() const { return state_ == State::free; }
  [[nodiscard]] bool has_stopped() const { return state_ == State::stopped; }
  [[nodiscard]] std::unexpected<Error> why_stopped() const { return fail(Code::stopped, why_stopped_); }
  // The state machine function that is running on the worker thread; nullopt if there is none, and during a restore.
  [[nodiscard]] const std::optional<Call>& call() const { return call_; }

  // Runs `work` on the worker thread if `is_long` is set or the machine may block, and otherwise on the loop. Passes
  // the result to `then` on the loop, unless the machine was stopped meanwhile.
  // Requires: called by Scheduler::pump(), which continues with the next task.
  template <class T>
  void run(const char* function, bool is_long, MoveOnlyFunction<T(Machine&)> work, MoveOnlyFunction<void(T)> then);
  // hold() and release() mark the machine as busy around a call that does not go through run().
  void hold() { state_ = State::busy; }
  void release() {
    if (state_ == State::busy) state_ = State::free;
  }
  void stop(const std::string& why) {
    state_ = State::stopped;
    why_stopped_ = why;
  }

  void pump() const { scheduler_.pump(); }
  void pump_later() const {
    loop().post([this, life = watch()] {
      if (!life.is_over()) pump();
    });
  }
  // Stops the member. This object may be gone afterwards.
  void break_down(const Error& why) const {
    if (!has_stopped()) scheduler_.on_broken(why);
  }
  // Returns true unless LargeState::damage() reports a damaged snapshot. In that case it stops the member with
  // break_down(), which may destroy this object.
  [[nodiscard]] bool is_sound() const {
    const std::optional<Error> damage = large_state_ == nullptr ? std::nullopt : large_state_->damage();
    if (damage) break_down(*damage);
    return !damage;
  }

 private:
  enum class State : std::uint8_t { free, busy, stopped };

  const Seams seams_;
  Scheduler& scheduler_;
  const bool may_block_;
  LargeState* const large_state_;
  raft::Index applied_;
  State state_ = State::free;
  std::optional<Call> call_;
  std::string why_stopped_;
  Lifetime lifetime_;
};

template <class T>
void SharedMachine::run(const char* function, bool is_long, MoveOnlyFunction<T(Machine&)> work,
                        MoveOnlyFunction<void(T)> then) {
  hold();
  const auto end = [this](auto& callback, T result) {
    if (has_stopped()) return;
    release();
    callback(std::move(result));
  };
  if (!may_block_ && !is_long) {
    T result = work(*seams_.machine);
    end(then, std::move(result));
    return;
  }
  call_ = {.function = function, .since = loop().now()};
  auto result = std::make_shared<std::optional<T>>();
  worker().run(
      [machine = seams_.machine, work = std::move(work), result]() mutable {
        result->emplace(work(*machine));
        machine->after_job();
      },
      [this, end, then = std::move(then), result, life = watch()]() mutable {
        if (life.is_over()) return;
        call_.reset();
        end(then, std::move(**result));
        if (!life.is_over()) pump();
      });
}

}  // namespace zraft::node
