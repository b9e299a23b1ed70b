// SPDX-License-Identifier: Apache-2.0
//
// The store checks the user of each read and write. Other methods, such as those for members, reach the store late or
// never. A gate asks the store about the caller before such a method begins.
#pragma once

#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Puts a gate before each of the methods that needs one. Requires: the group outlives the methods and their calls.
void add_gates(Methods& methods, GroupClient& group);

}  // namespace zraft::etcd
