// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's service Maintenance, apart from Snapshot.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/etcd/version.h"

namespace zraft::etcd {

void add_cluster_calls(Methods& methods, ServedGroups groups);

}  // namespace zraft::etcd
