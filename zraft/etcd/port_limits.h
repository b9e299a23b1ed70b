// SPDX-License-Identifier: Apache-2.0
//
// The limits of the etcd port that an operator can set. docs/etcd_differences.md also lists the fixed limits.
#pragma once

#include <cstddef>
#include <cstdint>

#include "zraft/base/time.h"

namespace zraft::etcd {

struct PortLimits {
  std::size_t operations = 128;  // limit for one branch of a transaction
  // The size limit of a request. The Raft group that stores the keys must also accept commands of this size.
  std::size_t request_bytes = std::size_t{1536} << 10;
  std::size_t connections = 1'000'000;
  std::size_t calls_per_connection = 10'000;
  // The limit on the concurrent calls of one connection. The same number also limits the JSON calls of all connections
  // together. Further calls wait. 0 means no limit.
  std::size_t streams = 0;
  Duration progress_interval = Duration::seconds(600);  // between progress notifications to an idle watch
};

// The memory that one operation of a transaction takes, summed over all its copies and encodings.
constexpr std::size_t operation_bytes = 1'536;
// Returns how many operations one transaction may have at a node with this much memory.
[[nodiscard]] constexpr std::size_t operations_for(std::size_t memory) { return memory / 8 / operation_bytes; }

}  // namespace zraft::etcd
