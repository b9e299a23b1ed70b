// SPDX-License-Identifier: Apache-2.0
//
// The limits of the admin port that follow from the memory of the node. The defaults suit a node with plenty.
#pragma once

#include <cstddef>
#include <memory>

#include "zraft/node/memory_account.h"

namespace zraft::http {

struct AdminLimits {
  std::size_t connections = 1'000;
  std::size_t memory_bytes = std::size_t{128} << 20;  // for requests and unread answers; one body may have half
  // If set, the port may use more than `memory_bytes` while the node has room, but for no larger body.
  std::shared_ptr<node::MemoryAccount> account = {};
};

}  // namespace zraft::http
