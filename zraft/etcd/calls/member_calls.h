// SPDX-License-Identifier: Apache-2.0
//
// etcd's service Cluster: the list of the members, and its changes.
#pragma once

#include "zraft/etcd/calls/client_urls.h"
#include "zraft/etcd/cluster_settings.h"
#include "zraft/etcd/group/group_client.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Requires: the group and the URLs outlive the methods and their calls.
void add_member_calls(Methods& methods, GroupClient& group, ClientUrls& urls, const ClusterSettings& settings = {});

}  // namespace zraft::etcd
