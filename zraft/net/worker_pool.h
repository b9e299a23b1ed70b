// SPDX-License-Identifier: Apache-2.0
//
// A pool of threads that run blocking tasks. Tasks start in the order of the calls. When a task has finished, `then`
// is posted to the loop, where both are also destroyed. The destructor waits for running tasks; tasks that have not
// started are dropped, and their `then` is not called (P90). Destroy the pool on the loop's thread, or after the
// loop has ended. A pool can grow while all its threads are held up, so that a slow task delays no other.
#pragma once

#include <functional>
#include <memory>

#include "zraft/base/result.h"
#include "zraft/node/worker.h"

namespace zraft::net {

class WorkerPool final : public node::Worker {
 public:
  struct Growth {
    std::size_t threads_max = 0;
    // The pool grows if tasks wait, and none has started for this time.
    Duration patience = Duration::milliseconds(25);
    Duration idle_max = Duration::seconds(30);  // a further thread ends after this time without a task
    std::function<void()> on_start = {};        // runs on each thread before its first task; may be null
    const char* job = "worker";                 // see node::name_thread()
  };

  // `threads` always exist. Requires: threads > 0; the loop outlives the pool. Errors: io, if no thread can be started.
  static Result<std::unique_ptr<WorkerPool>> start(node::Loop& loop, std::size_t threads, Growth growth);
  static Result<std::unique_ptr<WorkerPool>> start(node::Loop& loop, std::size_t threads);  // never grows
  ~WorkerPool() override;
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  void run(node::Task work, node::Task then) override;  // may be called on any thread
  [[nodiscard]] std::size_t threads() const;

 private:
  struct Impl;
  explicit WorkerPool(std::shared_ptr<Impl> impl);

  std::shared_ptr<Impl> impl_;  // a timer of the loop has a weak pointer
};

}  // namespace zraft::net
