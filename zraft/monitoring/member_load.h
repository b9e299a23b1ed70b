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
  // The Raft traffic between this member and one other member. `sent_bytes` and `dropped` also count the other groups
  // that use the same connection.
  struct Traffic {
    std::uint64_t sent_bytes = 0;
    std::uint64_t dropped = 0;
    std::uint64_t received_bytes = 0;
  };

  std::uint64_t leaders_seen = 0;
  kv::StoreUsage store = {};
  // The durations of the disk syncs of the log. All members on the same shard of the host share that log.
  node::Histogram::Reading log_syncs = {};
  std::map<raft::NodeId, Traffic> others = {};
};

}  // namespace zraft::monitoring
