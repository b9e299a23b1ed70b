// SPDX-License-Identifier: Apache-2.0
//
// The methods of etcd's services Maintenance and Auth that zraft answers, and for each other method the command that
// does its job.
#pragma once

#include <string>
#include <string_view>

#include "zraft/etcd/calls/paged_reads.h"
#include "zraft/etcd/group/group.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/etcd/version.h"

namespace zraft::etcd {

// Requires: the group and the reads outlive the methods and their calls.
void add_cluster_calls(Methods& methods, Group& group, PagedReads& reads);

// What to use instead of a method that is not there.
[[nodiscard]] std::string instead_of(std::string_view method);

}  // namespace zraft::etcd
