// SPDX-License-Identifier: Apache-2.0
//
// Checks for the dry run of a migration (rehearsal.h): they find what would prevent a node's start although its
// settings are valid. The running etcd holds the ports and writes the log files, so the checks open neither. They
// return one sentence with advice for each problem. Requires: the settings have passed through in_force().
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/settings.h"

namespace zraft::server {

// Checks that each listen address belongs to this machine, and that no two overlap on one port. etcd allows such an
// overlap with --socket-reuse-port, but zraft does not.
[[nodiscard]] std::vector<std::string> check_listeners(const Settings& settings);

[[nodiscard]] std::vector<std::string> check_log_files(const Settings& settings);

// Checks that none of zraft's directories is a dangling link, and that this user can read and write all files in them.
// Returns only the first problem.
[[nodiscard]] std::optional<std::string> check_directories(const Settings& settings);

// Returns the log outputs that are files. Omits /dev/null, and outputs such as stderr that name a descriptor, because
// the node inherits those from its parent.
[[nodiscard]] std::vector<std::string> log_files_of(const Settings& settings);

}  // namespace zraft::server
