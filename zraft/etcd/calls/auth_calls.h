// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's service Auth. The store decides who may call them. A password never leaves the node that the
// client has sent it to.
#pragma once

#include "zraft/base/log_sink.h"
#include "zraft/etcd/auth/hash_queue.h"
#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Requires: `hashes` outlives the methods and their calls. `log` may be null.
void add_auth_calls(Methods& methods, ServedGroups groups, HashQueue& hashes, LogSink log);

}  // namespace zraft::etcd
