// SPDX-License-Identifier: Apache-2.0
//
// The error replies of a node. Each text says why the request failed and what to do.
#pragma once

#include <optional>
#include <string>

#include "zraft/node/node.h"

namespace zraft::node {

// The log is full, and no snapshot will free it.
[[nodiscard]] Reply refusal_without_snapshots();
[[nodiscard]] Reply refusal(Code code, std::string text, std::optional<raft::NodeId> leader = std::nullopt);
[[nodiscard]] Reply refusal_of(const raft::Refused& refused, const raft::Config& config);
[[nodiscard]] Error command_is_too_large(const raft::Config& config);

}  // namespace zraft::node
