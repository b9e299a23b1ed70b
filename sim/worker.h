// SPDX-License-Identifier: Apache-2.0
//
// The simulated Worker. Tasks run on the same loop at a random later moment, so two tasks may run in either order, and
// the loop continues in the meantime. The delay represents the time that a task takes. A task that is slow adds to it
// (World::spend_on_worker).
#pragma once

#include <utility>

#include "sim/distributions.h"
#include "sim/gate.h"
#include "zraft/node/worker.h"

namespace zraft::sim {

class SimWorker : public node::Worker {
 public:
  SimWorker(World& world, Process process, Duration mean)
      : world_(world), process_(process), mean_(mean), random_(world.fork()), gate_(world) {}

  void run(Task work, Task then) override {
    Task job = [this, work = std::move(work), then = std::move(then)]() mutable {
      const Duration took = world_.run_on_worker(work);
      // As in a real pool, `work` keeps what it has captured until `then` has run.
      world_.after(took, process_, EventKind::worker, 1,
                   [work = std::move(work), then = std::move(then)]() mutable { then ? then() : void(); });
    };
    world_.after(draw_exponential(random_, mean_), process_, EventKind::worker, 0,
                 [this, job = std::move(job)]() mutable { gate_.pass(process_, EventKind::worker, std::move(job)); });
  }

  // While the gate is closed, no task starts.
  [[nodiscard]] Gate& gate() { return gate_; }

 private:
  World& world_;
  Process process_;
  Duration mean_;
  Random random_;
  Gate gate_;
};

}  // namespace zraft::sim
