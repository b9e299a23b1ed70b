// SPDX-License-Identifier: Apache-2.0
//
// `zraft health`, `zraft top` and `zraft why`.
#pragma once

#include "cli/commands.h"
#include "zraft/client/client.h"

namespace zraft::cli {

[[nodiscard]] Outcome run_health(const Command& command, client::Client& client);
// Prints a frame each second until it is stopped or stdout is closed.
[[nodiscard]] Outcome run_spares(const Command& command, const Spares& wanted, client::Client& client);
[[nodiscard]] Outcome run_top(const Command& command, const Top& top, client::Client& client);
[[nodiscard]] Outcome run_why(const Command& command, client::Client& client);

}  // namespace zraft::cli
