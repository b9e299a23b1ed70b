// SPDX-License-Identifier: Apache-2.0
//
// The limits of the admin port that derive from the node's memory. The defaults suit a node with plenty of memory.
#pragma once

#include <cstddef>
#include <memory>

#include "zraft/node/memory_account.h"

namespace zraft::http {

struct AdminLimits {
  std::size_t connections = 1'000;
  // The memory limit for all requests and unread answers together. One request body may use half of it.
  std::size_t memory_bytes = std::size_t{128} << 20;
  // The tracker of the node's memory. If it is set, the port may use more than `memory_bytes` while the node has free
  // memory. One request body is still limited to half of `memory_bytes`.
  std::shared_ptr<node::MemoryAccount> account = {};
};

}  // namespace zraft::http
