// SPDX-License-Identifier: Apache-2.0
//
// Acts for a member that has failed while its node keeps running. The node's beats (the periodic messages between two
// hosts) go on, so an idle group would not notice the failure, and the member would never learn that it was removed. So
// the probe asks the other members for a leader, like a member that cannot campaign (Core::look_for_leader): at once,
// and then at growing intervals. The request wakes the members, and changes no term. A probe promises nothing, so it
// needs no disk.
//
// All methods run on the loop of the shard.
#pragma once

#include <functional>
#include <optional>

#include "zraft/node/loop.h"
#include "zraft/node/transport.h"
#include "zraft/raft/log_window.h"

namespace zraft::host {

// Wakes the other members, so that they elect a leader if theirs is silent.
void wake_others(node::Transport& transport, raft::NodeId self, const raft::Membership& membership);

class RemovalProbe {
 public:
  // `newest`: the membership in the member's log. `removed` is called once, and must not destroy this object. Requires:
  // `loop` and `transport` outlive this object.
  RemovalProbe(node::Loop& loop, node::Transport& transport, raft::NodeId self, raft::LogWindow::Placed newest,
               Duration election_timeout, std::function<void()> removed);
  ~RemovalProbe() { loop_.cancel(timer_); }
  RemovalProbe(const RemovalProbe&) = delete;
  RemovalProbe& operator=(const RemovalProbe&) = delete;

  void receive(const raft::Message& message);
  [[nodiscard]] const raft::Membership& membership() const { return newest_.membership; }

 private:
  [[nodiscard]] bool is_joining() const;
  void ask();
  void check_after(Duration pause);
  void check();

  node::Loop& loop_;
  node::Transport& transport_;
  const raft::NodeId self_;
  const raft::LogWindow::Placed newest_;
  const Duration election_timeout_;
  const std::function<void()> removed_;
  Instant leader_heard_;
  std::optional<raft::NodeId> leader_;  // the last leader that was heard; `newest_` may not list it yet
  std::optional<Instant> notified_at_;  // when a notice of removal arrived; reset when a leader is heard
  Duration pause_;
  node::TimerId timer_;
};

}  // namespace zraft::host
