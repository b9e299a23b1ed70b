// SPDX-License-Identifier: Apache-2.0
//
// See machine_lifecycle.h. A task may drop its reference to a machine on any thread, even after the shard has ended, so
// there is no notification. A timer polls the reference counts instead.
#include "zraft/host/members/machine_lifecycle.h"

#include <algorithm>

namespace zraft::host {
namespace {

constexpr Duration pause_between_counts = Duration::milliseconds(10);
constexpr Duration end_is_slow_after = Duration::seconds(10);

}  // namespace

MachineLifecycle::~MachineLifecycle() {
  loop_.cancel(poll_timer_);
  for (const auto& [group, machines] : groups_) loop_.cancel(machines.slow_timer);
}

void MachineLifecycle::when_settled(const std::string& group, node::Task then) {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return then();
  Unsettled& machines = found->second;
  machines.waiting.push_back(std::move(then));
  if (machines.slow_timer != node::TimerId{}) return;
  machines.slow_timer = loop_.wake_at(loop_.now() + end_is_slow_after, [this, group, &machines] {
    if (machines.opening > 0 || !log_sink_) return;
    log_sink_(LogLevel::warning, "group " + group + ": its former state machine is slow to end: a call, the task of " +
                                     "a snapshot or the destructor has not returned. No other one starts before that");
  });
}

void MachineLifecycle::begin_opening(const std::string& group) { ++groups_[group].opening; }

void MachineLifecycle::end_opening(const std::string& group, Machine machine) {
  Unsettled& machines = groups_.at(group);
  --machines.opening;
  if (machine == nullptr) return go_on(group);
  machines.kept.push_back(std::move(machine));
  poll_later();
}

void MachineLifecycle::run(const std::string& group, const void* machine) {
  std::erase_if(groups_.at(group).kept, [machine](const Machine& one) { return one.get() == machine; });
  go_on(group);
}

void MachineLifecycle::end(const std::string& group, Machine machine) {
  Unsettled& machines = groups_[group];
  machines.kept.push_back(std::move(machine));
  close_unused(group, machines);
}

void MachineLifecycle::close_unused(const std::string& group, Unsettled& machines) {
  for (Machine& machine : machines.kept) {
    if (machine.use_count() > 1) continue;
    ++machines.closing;
    worker_.run([last = std::exchange(machine, nullptr)]() mutable { last.reset(); },
                [this, life = lifetime_.watch(), group] {
                  if (life.is_over()) return;
                  --groups_.at(group).closing;
                  go_on(group);
                });
  }
  std::erase(machines.kept, nullptr);
  if (!machines.kept.empty()) poll_later();
}

void MachineLifecycle::poll_later() {
  if (poll_timer_ != node::TimerId{}) return;
  poll_timer_ = loop_.wake_at(loop_.now() + pause_between_counts, [this] {
    poll_timer_ = {};
    for (auto& [group, machines] : groups_) close_unused(group, machines);
  });
}

// Runs the waiting tasks as long as no state machine of the group is being created or destroyed. The group is looked up
// again after each task, because a task may change `groups_`.
void MachineLifecycle::go_on(const std::string& group) {
  for (auto found = groups_.find(group); found != groups_.end(); found = groups_.find(group)) {
    Unsettled& machines = found->second;
    if (machines.opening > 0 || !machines.kept.empty() || machines.closing > 0) return;
    if (machines.waiting.empty()) {
      loop_.cancel(machines.slow_timer);
      groups_.erase(found);
      return;
    }
    node::Task first = std::move(machines.waiting.front());
    machines.waiting.pop_front();
    first();
  }
}

}  // namespace zraft::host
