// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's service Lease.
#pragma once

#include <cstddef>

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// `renewals_max` limits the unanswered renewals
// of all clients together.
void add_lease_calls(Methods& methods, ServedGroups groups, std::size_t renewals_max = 1'000'000);

}  // namespace zraft::etcd
