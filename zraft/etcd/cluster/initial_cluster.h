// SPDX-License-Identifier: Apache-2.0
//
// Parses the initial members of a cluster, and computes the same member ids and cluster id as etcd.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/etcd/cluster/member.h"

namespace zraft::etcd {

// `text`: "NAME=URL,NAME=URL". The result is sorted by id. Errors: bad_request.
[[nodiscard]] Result<std::vector<Member>> parse_initial_cluster(std::string_view text, std::string_view token);

// Requires: the members are sorted by id.
[[nodiscard]] std::uint64_t cluster_id_of(const std::vector<Member>& members);

}  // namespace zraft::etcd
