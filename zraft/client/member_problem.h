// SPDX-License-Identifier: Apache-2.0
//
// Why a member cannot do its part, for `zraft health` and the page /readyz. Before a rolling restart continues with the
// next node, no member may have such a problem: the group could lose its majority.
#pragma once

#include <string>

#include "zraft/net/wire.h"

namespace zraft::client {

// Returns an empty text if the member serves and is in contact with a leader. Requires: the member was not removed.
[[nodiscard]] std::string problem_of(const net::PeerStatus& member);

// Describes a member that the group lists, but that is missing from its running node.
[[nodiscard]] std::string problem_of_lost(const std::string& group, const std::string& peer, bool has_leader);
// For a member whose node cannot hold the store. `needed`: net::PeerStatus::memory_needed.
[[nodiscard]] std::string problem_of_small(const std::string& peer, std::uint64_t needed);

}  // namespace zraft::client
