// SPDX-License-Identifier: Apache-2.0
//
// The metrics of a host and its members, for the admin port and for Node::metrics().
#pragma once

#include <vector>

#include "zraft/monitoring/measurements.h"
#include "zraft/monitoring/metrics_text.h"
#include "zraft/net/status.h"

namespace zraft::monitoring {

// Sorts the members by group, and puts the most relevant member of each group first. A host can have several members of
// one group, such as a removed one and a new one. Members that were not removed rank first, then leaders, then members
// with a higher term.
[[nodiscard]] std::vector<net::PeerStatus> best_first(std::vector<net::PeerStatus> peers);

// Adds the metrics of the members. If a group has several, reports only the one that best_first() puts first.
void add_members(Metrics& metrics, const std::vector<net::PeerStatus>& members);
void add_load(Metrics& metrics, const Load& load);
void add_memory(Metrics& metrics, const node::MemoryAccount& account);

// Returns the complete metrics page for a node that is embedded as a library.
[[nodiscard]] std::string page_of(const std::vector<net::PeerStatus>& members, const Load& load);

}  // namespace zraft::monitoring
