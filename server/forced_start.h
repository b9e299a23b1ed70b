// SPDX-License-Identifier: Apache-2.0
//
// Implements the setting force_new_cluster for a node that already has a member: it does the work of `zraft recover` at
// the start. The setting often stays in a systemd unit by mistake, so it never revives a member whose cluster has
// continued without it.
#pragma once

#include <string>

#include "server/settings.h"

namespace zraft::server {

// Makes this node's member the only member of `group`. Does nothing if the member was removed, or if another member
// reports that the cluster has continued without it. In those two cases, the node starts and then stops. Blocks.
// Errors: those of reading and writing the node's files.
[[nodiscard]] Result<> force_alone(const Settings& settings, const std::string& group, const LogSink& log);

}  // namespace zraft::server
