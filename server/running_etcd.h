// SPDX-License-Identifier: Apache-2.0
//
// For `zraftd rehearse PID`: takes the settings from a running etcd, so that nobody has to collect them from a unit, a
// manifest and their files. Call these functions before any thread starts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/settings.h"
#include "zraft/base/result.h"

namespace zraft::server {

struct RunningEtcd {
  std::vector<std::string> flags = {};
  std::uint64_t memory = 0;    // that it may use
  int root = -1;               // a descriptor of its root directory, which stays open
  std::string directory = {};  // its working directory, as a path from that root
};

// Gives this process the variables, the working directory, the network and the user of the other one. The
// variables that begin with ZRAFT_ stay, because only zraft will get them. Errors: bad_request, with advice.
[[nodiscard]] Result<RunningEtcd> imitate_process(const std::string& pid);

// Fails if a path in the flags or settings leads etcd to another file than this process. Errors: bad_request.
[[nodiscard]] Result<> check_same_files(const RunningEtcd& etcd, const Settings& settings);

// Warns if etcd finds host names or the machine's CAs in other files than this process.
[[nodiscard]] std::optional<std::string> warning_of_system_files(const RunningEtcd& etcd);

// Makes this process the first that the kernel kills when the memory runs out, so that etcd survives.
void yield_memory_to_etcd();

}  // namespace zraft::server
