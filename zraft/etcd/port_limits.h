// SPDX-License-Identifier: Apache-2.0
//
// The limits of the etcd port that an operator can set. docs/etcd_differences.md lists them with the fixed ones.
#pragma once

#include <cstddef>
#include <cstdint>

#include "zraft/base/time.h"

namespace zraft::etcd {

// The memory for all clients of the port together. The defaults suit a node with plenty.
struct PortMemory {
  std::size_t call_bytes = std::size_t{1} << 30;        // calls with one answer, without large requests
  std::size_t stream_bytes = std::size_t{1} << 30;      // streams and their watches: about a million watches
  std::size_t incoming_bytes = std::size_t{256} << 20;  // incomplete requests
  std::size_t request_bytes = std::size_t{512} << 20;   // large requests, from their first byte to their answer
  std::size_t unread_bytes = std::size_t{256} << 20;    // answers; twice as much for those that cannot wait
  std::size_t event_bytes = std::size_t{256} << 20;     // see WatchHubOptions::kept_bytes
  std::size_t revision_bytes = SIZE_MAX;                // see WatchHubOptions
  std::size_t sorted_bytes = std::size_t{256} << 20;    // keys that are being sorted
};

struct PortLimits {
  std::size_t operations = 128;                         // limit for one branch of a transaction
  std::size_t request_bytes = std::size_t{1536} << 10;  // the group's own limits must allow this size too
  std::size_t connections = 10'000;
  std::size_t calls_per_connection = 10'000;
  // Limit for concurrent calls of one connection, and for JSON calls of all connections. Further calls wait. 0: off.
  std::size_t streams = 0;
  Duration progress_interval = Duration::seconds(600);  // between progress notifications to an idle watch
  PortMemory memory = {};                               // no setting: it follows from the memory of the node
};

}  // namespace zraft::etcd
