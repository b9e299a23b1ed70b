// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's services Lock and Election.
#pragma once

#include "zraft/etcd/group/watch_hub.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Requires: the group and the hub outlive the methods and their calls.
void add_lock_calls(Methods& methods, GroupClient& group, WatchHub& hub);

}  // namespace zraft::etcd
