// SPDX-License-Identifier: Apache-2.0
//
// For each read and write, the host checks the client's roles and the store checks its user. Other methods, such as
// those for members, reach these checks late or never. So a gate wraps such a method, and checks the rights that
// roles/rights_table.h lists for the method before the call begins.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Wraps the methods that need a gate: a check of the client's rights before the call begins. Also makes streams end
// when their client loses a right.
// Requires: each method has a row in roles/rights_table.h.
void add_gates(Methods& methods, ServedGroups groups);

}  // namespace zraft::etcd
