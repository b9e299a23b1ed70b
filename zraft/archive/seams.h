// SPDX-License-Identifier: Apache-2.0
//
// The archiver's interfaces to the outside world. It uses no others, so it also runs in the simulator.
#pragma once

#include <memory>
#include <utility>

#include "zraft/archive/calendar.h"
#include "zraft/archive/object_store.h"
#include "zraft/base/log_sink.h"
#include "zraft/node/network.h"
#include "zraft/node/worker.h"

namespace zraft::archive {

// How many full backups may run at the same time. The worker has one thread for each, and two more for the other jobs,
// so that a slow job delays no other job.
constexpr std::size_t backups_at_once = 3;
constexpr std::size_t worker_threads = backups_at_once + 2;

struct Seams {
  node::Loop& loop;
  node::Network& network;
  node::Worker& worker;
  ObjectStore& store;
  Calendar calendar;
  LogSink log;
};

// Runs `work` on the worker, and passes its result to `then` on the loop, unless `lifetime` has ended by then.
void run_off_loop(const Seams& seams, const node::Lifetime& lifetime, auto work, auto then) {
  const auto result = std::make_shared<decltype(work())>();
  seams.worker.run([result, work = std::move(work)]() mutable { *result = work(); },
                   [life = lifetime.watch(), result, then = std::move(then)]() mutable {
                     if (!life.is_over()) then(std::move(*result));
                   });
}

// Runs `task` on the loop after a pause, unless `lifetime` has ended by then.
void run_after(const Seams& seams, const node::Lifetime& lifetime, Duration pause, auto task) {
  seams.loop.wake_at(seams.loop.now() + pause, [life = lifetime.watch(), task = std::move(task)]() mutable {
    if (!life.is_over()) task();
  });
}

}  // namespace zraft::archive
