// SPDX-License-Identifier: Apache-2.0
//
// The health of this node for clients of etcd, from the status of its member. Probes, the health service of gRPC and
// the list of alarms all report this same health.
#pragma once

#include <optional>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/transport/probes.h"

namespace zraft::etcd {

// Returns the alarm of the member on this node.
[[nodiscard]] Health::Alarm alarm_of(const GroupClient& group);

class NodeHealth {
 public:
  // Requires: the group outlives this object.
  explicit NodeHealth(GroupClient& group);

  // Returns the health from the cached status. Call refresh() first, because the host does not report new problems of
  // the member by itself.
  [[nodiscard]] Health now();
  void refresh(MoveOnlyFunction<void()> then);
  // Runs a linearizable read, and then reports the health. Without that read, a partitioned node looks healthy until
  // its election timeout, and a node whose state machine hangs looks healthy for ever. After the read, also waits until
  // the member has applied the entries in its log.
  void confirm(MoveOnlyFunction<void(const Health&)> then);

 private:
  // Since `since`, the member has had unapplied entries, but its applied index has stayed at `applied`.
  struct Stall {
    raft::Index applied;
    Instant since;
  };

  void await_writes(raft::Index last, MoveOnlyFunction<void(const Health&)> then);

  GroupClient& group_;
  std::optional<Stall> stall_;
  raft::NodeId caught_up_;  // id of this node's member, once it has known a leader and caught up
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
