// SPDX-License-Identifier: Apache-2.0
//
// The health service of gRPC. As in etcd, it knows only the node as a whole, which is the service with an empty name.
#pragma once

#include <functional>
#include <string>

#include "zraft/etcd/transport/call.h"
#include "zraft/node/loop.h"

namespace zraft::etcd {

// `problem`: why this node does not serve; empty if it does. The loop must outlive the methods.
void add_health_calls(Methods& methods, node::Loop& loop, std::function<std::string()> problem);

}  // namespace zraft::etcd
