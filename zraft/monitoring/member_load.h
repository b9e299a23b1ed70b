// SPDX-License-Identifier: Apache-2.0
//
// The counters of one member since its start, for the metrics of the etcd API. This struct is never sent or stored.
#pragma once

#include <cstdint>
#include <map>

#include "zraft/kv/store.h"
#include "zraft/node/histogram.h"
#include "zraft/raft/numbers.h"

namespace zraft::monitoring {

struct MemberLoad {
  // Counts Raft messages. `sent_bytes` and `dropped` include the other groups that use the same connection.
  struct Traffic {
    std::uint64_t sent_bytes = 0;
    std::uint64_t dropped = 0;
    std::uint64_t received_bytes = 0;
  };

  std::uint64_t leaders_seen = 0;
  kv::StoreUsage store = {};
  node::Histogram::Reading log_syncs = {};  // sync durations of the shard's log
  std::map<raft::NodeId, Traffic> others = {};
};

}  // namespace zraft::monitoring
