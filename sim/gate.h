// SPDX-License-Identifier: Apache-2.0
//
// Models a device that hangs and recovers, such as a disk that does not answer. A closed gate holds tasks back; when it
// opens, they run in their order.
#pragma once

#include <utility>
#include <vector>

#include "sim/world.h"

namespace zraft::sim {

class Gate {
 public:
  explicit Gate(World& world) : world_(world) {}

  [[nodiscard]] bool has_waiting_tasks() const { return !held_.empty(); }
  void close() { is_closed_ = true; }
  void open() {
    is_closed_ = false;
    for (Held& one : std::exchange(held_, {})) world_.at(world_.now(), one.owner, one.kind, 0, std::move(one.task));
  }
  // Runs `task` now, or, if the gate is closed, as an event of its owner when the gate opens.
  void pass(Process owner, EventKind kind, Task task) {
    if (!is_closed_) return task();
    held_.push_back({owner, kind, std::move(task)});
  }

 private:
  struct Held {
    Process owner;
    EventKind kind;
    Task task;
  };

  World& world_;
  bool is_closed_ = false;
  std::vector<Held> held_;
};

}  // namespace zraft::sim
