// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's services Lock and Election.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

void add_lock_calls(Methods& methods, ServedGroups groups);

}  // namespace zraft::etcd
