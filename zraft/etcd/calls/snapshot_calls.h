// SPDX-License-Identifier: Apache-2.0
//
// The method Snapshot of etcd's service Maintenance. The client gets a file with all keys, leases and users, as etcd
// itself would write it, so etcd's tools can check it, and restore it to a cluster of etcd.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

constexpr std::size_t snapshots_max = 4;

// Adds the method Snapshot. At most `snapshots` calls run at a time, because each call needs memory for every key.
void add_snapshot_calls(Methods& methods, ServedGroups groups, std::size_t snapshots = snapshots_max);

}  // namespace zraft::etcd
