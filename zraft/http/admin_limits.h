// SPDX-License-Identifier: Apache-2.0
//
// The limits of the admin port that follow from the memory of the node. The defaults suit a node with plenty.
#pragma once

#include <cstddef>

namespace zraft::http {

struct AdminLimits {
  std::size_t connections = 1'000;
  std::size_t memory_bytes = std::size_t{128} << 20;  // for requests and unread answers; one body may have half
};

}  // namespace zraft::http
