// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's service Lease.
#pragma once

#include <cstddef>

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {

constexpr std::size_t renewal_bytes = std::size_t{1} << 10;  // memory of one unanswered renewal

// `renewals`: the memory for the unanswered renewals of all clients together.
void add_lease_calls(Methods& methods, ServedGroups groups, const node::Allowance& renewals = std::size_t{1} << 30);

}  // namespace zraft::etcd
