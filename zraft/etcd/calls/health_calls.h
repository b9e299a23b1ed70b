// SPDX-License-Identifier: Apache-2.0
//
// The health service of gRPC. As in etcd, it reports only on the whole node, under the empty service name.
#pragma once

#include <functional>
#include <string>

#include "zraft/etcd/transport/call.h"
#include "zraft/node/loop.h"

namespace zraft::etcd {

// `problem` returns why this node does not serve, or an empty string. The loop must outlive the methods.
void add_health_calls(Methods& methods, node::Loop& loop, std::function<std::string()> problem);

}  // namespace zraft::etcd
