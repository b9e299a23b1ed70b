// SPDX-License-Identifier: Apache-2.0
//
// The limits of the etcd port that an operator can set. docs/etcd.md lists them with the fixed ones.
#pragma once

#include <cstddef>

#include "zraft/base/time.h"

namespace zraft::etcd {

struct PortLimits {
  std::size_t operations = 128;                         // of one branch of a transaction
  std::size_t request_bytes = std::size_t{1536} << 10;  // the limits of the group must allow it too
  std::size_t connections = 10'000;
  std::size_t calls_per_connection = 10'000;
  // Calls of one connection, and calls in JSON of all connections together. Further ones wait. 0: none waits.
  std::size_t streams = 0;
  Duration progress_interval = Duration::seconds(600);  // between the notices to a quiet watch that wants them
};

}  // namespace zraft::etcd
