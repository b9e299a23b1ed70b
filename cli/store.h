// SPDX-License-Identifier: Apache-2.0
//
// `zraft store`: prints how full a store of the backend `memory` is, and changes its quota and retention
// (zraft/kv/store_settings.h).
#pragma once

#include <string>

#include "cli/commands.h"
#include "zraft/client/client.h"

namespace CLI {
class App;
}

namespace zraft::cli {

void add_store_options(CLI::App& command, ConfigureStore& store);
[[nodiscard]] Outcome run_store(const Command& command, const ConfigureStore& store, client::Client& client);

// Formats the store's status as text. `quota` is the quota in force. It is a separate parameter, because `status` shows
// the quota only after the leader has written it to the log.
[[nodiscard]] std::string store_text(const kv::StoreStatus& status, std::uint64_t quota);

}  // namespace zraft::cli
