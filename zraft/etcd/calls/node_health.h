// SPDX-License-Identifier: Apache-2.0
//
// The health of this node for clients of etcd, from the status of its member. Probes, the health service of gRPC and
// the list of alarms all show this one.
#pragma once

#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/transport/probes.h"

namespace zraft::etcd {

// Of the member on this node.
[[nodiscard]] Health::Alarm alarm_of(const GroupClient& group);

class NodeHealth {
 public:
  // Requires: the group outlives it.
  explicit NodeHealth(GroupClient& group);

  [[nodiscard]] Health now();
  // The same after the member has served a linearizable read, or has failed to. A node that is cut off still knows a
  // leader until its election timeout, and one whose state machine hangs for ever.
  void confirm(std::move_only_function<void(const Health&)> then);

 private:
  void look();

  GroupClient& group_;
  raft::NodeId caught_up_;  // the member here, once it has known a leader and had its state
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
