// SPDX-License-Identifier: Apache-2.0
//
// zraft behaves like etcd 3.7. The dry run of a migration (rehearsal.h) prints these warnings about what changes for
// the clients of an earlier etcd, and what to do. test/suites/comparisons/versions.py finds the differences.
#pragma once

#include <string>
#include <vector>

#include "zraft/etcd/auth_settings.h"

namespace zraft::server {

// `minor_version`: 5 for a cluster of etcd 3.5, or 0 if unknown. `has_logins`: that cluster has authentication enabled.
[[nodiscard]] std::vector<std::string> warnings_for_clients(int minor_version, bool has_logins,
                                                            const etcd::AuthSettings& auth);

}  // namespace zraft::server
