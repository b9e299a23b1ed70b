// SPDX-License-Identifier: Apache-2.0
//
// The metrics of a host and its members, for the admin port and for Node::metrics().
#pragma once

#include <vector>

#include "zraft/monitoring/measurements.h"
#include "zraft/monitoring/metrics_text.h"
#include "zraft/net/status.h"

namespace zraft::monitoring {

// Sorts by group. One group can have several members at a host: one that was removed, and a new one. The one that knows
// most comes first.
[[nodiscard]] std::vector<net::PeerStatus> best_first(std::vector<net::PeerStatus> peers);

// Adds the samples of the best member of each group.
void add_members(Metrics& metrics, const std::vector<net::PeerStatus>& members);
void add_load(Metrics& metrics, const Load& load);
void add_memory(Metrics& metrics, const node::MemoryAccount& account);

// The metrics of a node of the library.
[[nodiscard]] std::string page_of(const std::vector<net::PeerStatus>& members, const Load& load);

}  // namespace zraft::monitoring
