// SPDX-License-Identifier: Apache-2.0
//
// Early releases of etcd 3.4 to 3.6 did not check the user for some calls, and clients came to rely on that. An
// operator can open these calls to everybody again. They then run as root, whoever sends them. None of them shows or
// deletes a key:
//
//   status      the list of members, the status, the list of alarms
//   leases      grant, renew, list, and the time to live without the keys
//   compaction  of the history
#pragma once

#include "zraft/etcd/auth_settings.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

// Opens the methods that `settings` selects to everybody.
// Requires: `methods` are already wrapped in their permission checks (gates.h).
void open_calls(Methods& methods, const AuthSettings& settings);

}  // namespace zraft::etcd
