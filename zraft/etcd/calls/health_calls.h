// SPDX-License-Identifier: Apache-2.0
//
// The health service of gRPC. As in etcd, it reports only on the whole node, under the empty service name.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

void add_health_calls(Methods& methods, ServedGroups groups);

}  // namespace zraft::etcd
