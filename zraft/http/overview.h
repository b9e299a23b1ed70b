// SPDX-License-Identifier: Apache-2.0
//
// What the dashboard shows of a cluster, as JSON: whether clients can read and write, the problems, the most used
// resources, and some of the groups. The size of the JSON does not depend on the number of groups.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/admin/json.h"
#include "zraft/health/health.h"

namespace zraft::http {

constexpr std::size_t overview_groups_max = 30;

// Limits what the overview of the cluster shows to a caller.
struct OverviewScope {
  std::string filter = {};  // lists only the groups whose names contain this text
  // If true, the overview omits addresses and problem texts, so it reveals no more than the metrics do.
  bool hides_nodes = false;
};

// Returns the overview, with the groups that have a problem first. `now_ms`: the Unix time when the nodes answered.
[[nodiscard]] client::Json overview_of(const client::ClusterStatus& cluster, const health::EtcdNotes& notes,
                                       const OverviewScope& scope, std::int64_t now_ms);

}  // namespace zraft::http
