// SPDX-License-Identifier: Apache-2.0
//
// For `zraftd rehearse PID`: takes the settings from a running etcd, so that the operator need not collect them from a
// systemd unit, a pod manifest or their files. Call these functions before any thread starts.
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
  std::uint64_t memory = 0;    // bytes of memory that etcd may use
  int root = -1;               // a descriptor of etcd's root directory; never closed
  std::string directory = {};  // etcd's working directory, as a path from `root`
};

// Gives this process the environment, the working directory, the network namespace and the user of the etcd process
// `pid`. Keeps this process's ZRAFT_* variables, because the real zraft node will run with them too.
// Errors: bad_request, with advice.
[[nodiscard]] Result<RunningEtcd> imitate_process(const std::string& pid);

// Fails if a path in the flags or settings names different files for etcd and for this process. Errors: bad_request.
[[nodiscard]] Result<> check_same_files(const RunningEtcd& etcd, const Settings& settings);

// Returns a warning if etcd and this process see different files for name resolution or for the system's CAs.
[[nodiscard]] std::optional<std::string> warning_of_system_files(const RunningEtcd& etcd);

// Makes this process the first that the kernel kills when the memory runs out, so that etcd survives.
void yield_memory_to_etcd();

}  // namespace zraft::server
