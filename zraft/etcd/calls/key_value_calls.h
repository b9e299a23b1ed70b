// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's service KV: Range, Put, DeleteRange, Txn and Compact.
#pragma once

#include <cstddef>

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// `operations_max` limits the operations in one branch of a transaction.
void add_key_value_calls(Methods& methods, ServedGroups groups, int operations_max = 128);

}  // namespace zraft::etcd
