// SPDX-License-Identifier: Apache-2.0
//
// `zraft bench`: a closed-loop benchmark. Each client sends its next request when the previous one is answered. The
// clients share some connections. The latency is the time from a call to its answer. Errors are counted separately.
#pragma once

#include "cli/commands.h"
#include "zraft/client/outcome.h"

namespace CLI {
class App;
}

namespace zraft::cli {

void add_bench(CLI::App& app, Bench& bench);
[[nodiscard]] Outcome run_bench(const Command& command, const Bench& bench);
// For the operations `sessions` and `watch`; see bench_sessions.cc.
[[nodiscard]] Outcome run_bench_sessions(const Command& command, const Bench& bench);
// False if the put has failed or the store has refused it, for example at its quota. Then `outcome.error` says why.
[[nodiscard]] bool is_put_done(client::Outcome& outcome);

}  // namespace zraft::cli
