// SPDX-License-Identifier: Apache-2.0
//
// What the dashboard shows of a cluster, as JSON: whether clients can read and write, the problems, what runs out, and
// some of the groups. Its size does not depend on the number of groups.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/admin/json.h"
#include "zraft/health/health.h"

namespace zraft::http {

constexpr std::size_t overview_groups_max = 30;

// What a caller gets to see.
struct OverviewScope {
  std::string filter = {};   // a part of the names of the groups to list
  bool hides_nodes = false;  // only what the metrics show too: no addresses, and no texts of problems
};

// Lists first the groups with a problem. `now_ms`: since 1970, when the nodes answered.
[[nodiscard]] client::Json overview_of(const client::ClusterStatus& cluster, const health::EtcdNotes& notes,
                                       const OverviewScope& scope, std::int64_t now_ms);

}  // namespace zraft::http
