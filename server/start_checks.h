// SPDX-License-Identifier: Apache-2.0
//
// Finds what would end the start of a node although its settings are valid, for the rehearsal. etcd holds the ports and
// writes the log meanwhile, so the checks open neither. They return one sentence for each problem, which says what to
// do. Requires: the settings are those in force.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/settings.h"

namespace zraft::server {

// Each address must be one of this machine, and no two may claim the same port. With --socket-reuse-port, etcd allows
// that.
[[nodiscard]] std::vector<std::string> check_listeners(const Settings& settings);

[[nodiscard]] std::vector<std::string> check_log_files(const Settings& settings);

// No directory of zraft may be a dead link, and this user must be able to change what an earlier zraft has left in
// them. Returns only the first problem.
[[nodiscard]] std::optional<std::string> check_directories(const Settings& settings);

// Leaves out /dev/null, and the outputs that name descriptors: the node will get those from whoever starts it.
[[nodiscard]] std::vector<std::string> log_files_of(const Settings& settings);

}  // namespace zraft::server
