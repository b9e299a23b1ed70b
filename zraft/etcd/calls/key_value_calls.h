// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's service KV: Range, Put, DeleteRange, Txn and Compact.
#pragma once

#include <cstddef>

#include "zraft/etcd/calls/paged_reads.h"
#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

struct KeyValueLimits {
  int operations = 128;  // maximum number of operations in one branch of a transaction
  // Memory limits for the large answers of all clients together: see large_answer.h.
  std::size_t kept_bytes = std::size_t{128} << 20;
  std::size_t sorted_bytes = std::size_t{256} << 20;
};

// Requires: the group and the reads outlive the methods and their calls.
void add_key_value_calls(Methods& methods, GroupClient& group, PagedReads& reads, const KeyValueLimits& limits = {});

}  // namespace zraft::etcd
