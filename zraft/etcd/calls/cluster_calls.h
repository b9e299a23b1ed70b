// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's service Maintenance, apart from Snapshot.
#pragma once

#include "zraft/etcd/calls/paged_reads.h"
#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/etcd/version.h"

namespace zraft::etcd {

// Requires: the group and the reads outlive the methods and their calls.
void add_cluster_calls(Methods& methods, GroupClient& group, PagedReads& reads);

}  // namespace zraft::etcd
