// SPDX-License-Identifier: Apache-2.0
//
// The limits of the etcd port that an operator can set. docs/etcd_differences.md also lists the fixed limits.
#pragma once

#include <cstddef>
#include <cstdint>

#include "zraft/base/time.h"

namespace zraft::etcd {

struct PortLimits {
  std::size_t operations = 128;                         // limit for one branch of a transaction
  std::size_t request_bytes = std::size_t{1536} << 10;  // the group's own limits must allow this size too
  std::size_t connections = 1'000'000;
  std::size_t calls_per_connection = 10'000;
  // Limit for concurrent calls of one connection, and for JSON calls of all connections. Further calls wait. 0: off.
  std::size_t streams = 0;
  Duration progress_interval = Duration::seconds(600);  // between progress notifications to an idle watch
};

// Memory for one operation of a transaction, in all its representations together.
constexpr std::size_t operation_bytes = 1'536;
// Returns how many operations one transaction may have at a node with this much memory.
[[nodiscard]] constexpr std::size_t operations_for(std::size_t memory) { return memory / 8 / operation_bytes; }

}  // namespace zraft::etcd
