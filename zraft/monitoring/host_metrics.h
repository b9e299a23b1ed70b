// SPDX-License-Identifier: Apache-2.0
//
// The metrics of a host and its members, for the admin port and for Node::metrics().
#pragma once

#include <vector>

#include "zraft/monitoring/measurements.h"
#include "zraft/monitoring/metrics_text.h"
#include "zraft/net/status.h"

namespace zraft::monitoring {

// Sorts by group. A host can have several members of one group, such as a removed one and a new one. Within a group,
// members that were not removed come first, then leaders, then members with a higher term.
[[nodiscard]] std::vector<net::PeerStatus> best_first(std::vector<net::PeerStatus> peers);

// Adds the samples of one member for each group: the first in the order of best_first().
void add_members(Metrics& metrics, const std::vector<net::PeerStatus>& members);
void add_load(Metrics& metrics, const Load& load);
void add_memory(Metrics& metrics, const node::MemoryAccount& account);

// Returns the complete metrics page for a node that is embedded as a library.
[[nodiscard]] std::string page_of(const std::vector<net::PeerStatus>& members, const Load& load);

}  // namespace zraft::monitoring
