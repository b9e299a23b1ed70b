// SPDX-License-Identifier: Apache-2.0
//
// Runs tasks on a worker, one at a time and in order. Each directory of snapshots has one queue for all tasks that
// change it, as storage/snapshot_store.h requires. The queue can outlive its user. The next user takes it over, so that
// its first task waits for the last one of its predecessor.
//
// Rules: `then` is called before the next task begins. When the queue is destroyed, the running task ends, no other
// begins, and `then` is not called. The tasks run on the worker and everything else on the loop. The worker must
// outlive the last task.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/base/queue.h"
#include "zraft/node/worker.h"

namespace zraft::snapshots {

class TaskQueue {
 public:
  explicit TaskQueue(node::Worker& worker) : state_(std::make_shared<State>(worker)) {}
  ~TaskQueue() {
    state_->is_over = true;
    state_->waiting.clear();
  }
  TaskQueue(const TaskQueue&) = delete;
  TaskQueue& operator=(const TaskQueue&) = delete;

  void run(node::Task work, node::Task then) {
    state_->waiting.emplace_back(std::move(work), std::move(then));
    if (!state_->is_running) begin_next(state_);
  }
  // Like run(), but passes the result of `work` to `then`, unless `life` is over by then. `work` may return nothing
  // only if `life` is over.
  template <class T>
  void compute(MoveOnlyFunction<std::optional<T>()> work, node::Lifetime::Watch life, MoveOnlyFunction<void(T)> then) {
    auto result = std::make_shared<std::optional<T>>();
    run([work = std::move(work), result]() mutable { *result = work(); },
        [result, life = std::move(life), then = std::move(then)]() mutable {
          if (!life.is_over()) then(**std::move(result));
        });
  }
  [[nodiscard]] bool is_idle() const { return !state_->is_running; }

 private:
  struct State {
    explicit State(node::Worker& its_worker) : worker(its_worker) {}
    node::Worker& worker;
    Queue<std::pair<node::Task, node::Task>> waiting;
    bool is_running = false;
    bool is_over = false;
  };

  // A worker that stops drops the `then` of the running task. The waiting tasks go with it, because they may own their
  // queue, which would then never be destroyed.
  struct Running {
    explicit Running(std::shared_ptr<State> its_state) : state(std::move(its_state)) {}
    Running(Running&&) = default;
    ~Running() {
      if (state != nullptr) const auto dropped = std::exchange(state->waiting, {});
    }
    std::shared_ptr<State> state;  // null when the task has ended
  };

  static void begin_next(const std::shared_ptr<State>& state) {
    state->is_running = !state->waiting.empty();
    if (!state->is_running) return;
    auto next = std::move(state->waiting.front());
    state->waiting.pop_front();
    state->worker.run(std::move(next.first), [running = Running(state), then = std::move(next.second)]() mutable {
      const std::shared_ptr<State> ended = std::move(running.state);
      if (!ended->is_over) then();
      begin_next(ended);
    });
  }

  std::shared_ptr<State> state_;
};

}  // namespace zraft::snapshots
