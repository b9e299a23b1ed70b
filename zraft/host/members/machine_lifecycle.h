// SPDX-License-Identifier: Apache-2.0
//
// Orders the lifetimes of a shard's state machines: a group's machine has ended before the next one is created. A
// program may give all machines of a group the same database, so they are ordered by the group's name, and not by its
// id or its member.
//
//   begin_opening() --> end_opening() --> run() --> end() --> no task uses it --> destructor, on the worker
//                            '---------- it never runs -------------^
//
// A machine that does not run is kept here, so that the loop never drops the last reference: a destructor may block.
// All methods run on the loop of the shard.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "zraft/base/log_sink.h"
#include "zraft/base/queue.h"
#include "zraft/node/worker.h"

namespace zraft::host {

class MachineLifecycle {
 public:
  using Machine = std::shared_ptr<const void>;

  // The arguments must outlive this object. A warning goes to `log_sink` if a callback of when_settled() has waited
  // long for a state machine to end.
  MachineLifecycle(node::Loop& loop, node::Worker& worker, const LogSink& log_sink)
      : loop_(loop), worker_(worker), log_sink_(log_sink) {}
  ~MachineLifecycle();

  // Calls `then` as soon as no state machine of the group is being created or destroyed. That may be before this
  // function returns. Callbacks run in the order of the calls.
  void when_settled(const std::string& group, node::Task then);
  // Records that a worker is creating a state machine for the group. Call it only from a callback of when_settled().
  void begin_opening(const std::string& group);
  // Records that the worker has finished creating a state machine. `machine` is null if the creation failed. The caller
  // either calls run() next, or drops its references, in which case this object destroys the state machine.
  void end_opening(const std::string& group, Machine machine);
  void run(const std::string& group, const void* machine);
  // Call when a member has ended. Its state machine is destroyed on the worker as soon as no task uses it.
  void end(const std::string& group, Machine machine);

 private:
  struct Unsettled {
    std::size_t opening = 0;
    std::vector<Machine> kept;
    std::size_t closing = 0;  // how many destructors are running on the worker
    Queue<node::Task> waiting;
    node::TimerId slow_timer;
  };

  void close_unused(const std::string& group, Unsettled& machines);
  void poll_later();
  void go_on(const std::string& group);

  node::Loop& loop_;
  node::Worker& worker_;
  const LogSink& log_sink_;
  std::map<std::string, Unsettled> groups_;
  node::TimerId poll_timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
