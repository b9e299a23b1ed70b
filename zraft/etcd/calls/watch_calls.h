// SPDX-License-Identifier: Apache-2.0
//
// The method Watch of etcd's service Watch: one stream with many watches.
#pragma once

#include <cstddef>

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {

// The memory limits apply to all clients of a node together.
struct WatchLimits {
  // The memory for the watches themselves, in bytes. The default suffices for about a million watches.
  node::Allowance watches = node::Allowance(std::size_t{1} << 30);
  node::Allowance requests_bytes = std::size_t{256} << 20;  // memory for unanswered requests
  Duration progress_interval = Duration::seconds(600);      // time between progress notifications to an idle watch
};

void add_watch_calls(Methods& methods, ServedGroups groups, WatchLimits limits = {});

}  // namespace zraft::etcd
