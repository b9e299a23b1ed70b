// SPDX-License-Identifier: Apache-2.0
//
// The store checks the user of each read and write. Other methods, such as those for members, reach the store late or
// never. A gate asks the store about the caller before such a method begins.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Puts a gate before each of the methods that needs one.
void add_gates(Methods& methods, ServedGroups groups);

}  // namespace zraft::etcd
