// SPDX-License-Identifier: Apache-2.0
//
// zraft answers as etcd 3.7 does. These warnings of the rehearsal say what the clients of an earlier etcd will notice,
// and the remedy. test/suites/comparisons/versions.py finds the differences.
#pragma once

#include <string>
#include <vector>

#include "zraft/etcd/auth_settings.h"

namespace zraft::server {

// `minor_version`: of the cluster of etcd; 0: unknown. `has_logins`: its authentication is on.
[[nodiscard]] std::vector<std::string> warnings_for_clients(int minor_version, bool has_logins,
                                                            const etcd::AuthSettings& auth);

}  // namespace zraft::server
