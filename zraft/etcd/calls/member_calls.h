// SPDX-License-Identifier: Apache-2.0
//
// etcd's service Cluster: the list of the members, and its changes.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/cluster_settings.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

void add_member_calls(Methods& methods, ServedGroups groups, const ClusterSettings& settings = {});

}  // namespace zraft::etcd
