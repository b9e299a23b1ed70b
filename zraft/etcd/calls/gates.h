// SPDX-License-Identifier: Apache-2.0
//
// The host checks the roles for each read and write, and the store checks its user. Other methods, such as those for
// members, reach them late or never. A gate checks the row of such a method (roles/rights_table.h) before it begins.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Puts a gate before each of the methods that needs one, and lets streams end with the rights of their clients.
// Requires: each method has a row.
void add_gates(Methods& methods, ServedGroups groups);

}  // namespace zraft::etcd
