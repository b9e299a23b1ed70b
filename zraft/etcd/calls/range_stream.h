// SPDX-License-Identifier: Apache-2.0
//
// The method RangeStream of etcd's service KV, which streams a range in parts, all of one revision. A part is read when
// the client has read most of the earlier parts, so a range of any length needs little memory.
#pragma once

#include "zraft/etcd/calls/served_group.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

void add_range_stream(Methods& methods, ServedGroups groups);

}  // namespace zraft::etcd
