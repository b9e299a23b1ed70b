// SPDX-License-Identifier: Apache-2.0
//
// Fits the settings to the memory of the node. Its account (node/memory_account.h) limits what all groups and clients
// hold together. The settings limit single ones, and none of these may need most of the memory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/settings.h"
#include "zraft/http/admin_limits.h"
#include "zraft/node/memory_account.h"

namespace zraft::server {

// Returns the settings with room for the requests of etcd's clients, the default quota, and an account. Adds a line to
// `notes` for each chosen value that it lowers. Errors: bad_request (no node can run in this memory).
[[nodiscard]] Result<Settings> fit_into_memory(Settings settings, std::uint64_t memory,
                                               std::vector<std::string>& notes);
[[nodiscard]] http::AdminLimits admin_limits_of(const std::shared_ptr<node::MemoryAccount>& account);

// Returns the memory with which the default quota allows a store of `bytes`.
[[nodiscard]] std::uint64_t memory_for_store(std::uint64_t bytes);

}  // namespace zraft::server
