// SPDX-License-Identifier: Apache-2.0
//
// Lowers the settings to fit the node's memory. The MemoryAccount (node/memory_account.h) limits what all groups and
// clients hold together. The settings limit a single group, connection or request, so that none takes most of the
// memory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/settings.h"
#include "zraft/http/admin_limits.h"
#include "zraft/node/memory_account.h"

namespace zraft::server {

// Returns the settings with their limits adjusted to `memory` and to the request sizes of etcd clients. Also sets a
// default quota and a MemoryAccount. Adds a line to `notes` whenever it lowers a value that the operator has set.
// Errors: bad_request (`memory` is too small for any node).
[[nodiscard]] Result<Settings> fit_into_memory(Settings settings, std::uint64_t memory,
                                               std::vector<std::string>& notes);
[[nodiscard]] http::AdminLimits admin_limits_of(const std::shared_ptr<node::MemoryAccount>& account);

// Returns the memory that a node needs so that its default quota allows a store of `bytes`.
[[nodiscard]] std::uint64_t memory_for_store(std::uint64_t bytes);

}  // namespace zraft::server
