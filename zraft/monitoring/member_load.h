// SPDX-License-Identifier: Apache-2.0
//
// What one member has counted since its start, for the metrics of the etcd API. It never leaves the process.
#pragma once

#include <cstdint>
#include <map>

#include "zraft/node/histogram.h"
#include "zraft/node/large_state.h"
#include "zraft/raft/numbers.h"

namespace zraft::monitoring {

struct MemberLoad {
  // Raft messages. Those that were sent or dropped include the other groups that use the same connection.
  struct Traffic {
    std::uint64_t sent_bytes = 0;
    std::uint64_t dropped = 0;
    std::uint64_t received_bytes = 0;
  };

  std::uint64_t leaders_seen = 0;
  node::StateUsage store = {};
  node::Histogram::Reading log_syncs = {};  // of its shard
  std::map<raft::NodeId, Traffic> others = {};
};

}  // namespace zraft::monitoring
