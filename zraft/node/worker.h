// SPDX-License-Identifier: Apache-2.0
//
// Seam: runs tasks that may block, such as the work of a slow state machine, off the loop. Real: a pool of threads.
// Simulated: the same loop, at a random later time.
#pragma once

#include "zraft/node/loop.h"

namespace zraft::node {

class Worker {
 public:
  virtual ~Worker() = default;

  // Runs `work` off the loop, and then `then` on the loop that this worker belongs to. Several tasks may run at the
  // same time and in any order. Both tasks are destroyed on the thread of the loop, or after the loop has ended. If
  // `then` is null, the loop is not woken, and any thread may destroy `work`.
  virtual void run(Task work, Task then) = 0;
};

}  // namespace zraft::node
