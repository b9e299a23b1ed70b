// SPDX-License-Identifier: Apache-2.0
//
// What the setting force_new_cluster does to a member that this node has already: `zraft recover` at the start. The
// setting often stays in a unit by mistake. So it never brings back a member that its cluster has left behind.
#pragma once

#include <string>

#include "server/settings.h"

namespace zraft::server {

// Makes the member of this group its only one. Does nothing if the member was removed, or if another member answers
// that the cluster goes on without this one: the node then stops after its start. Blocks. Errors: those of the files.
[[nodiscard]] Result<> force_alone(const Settings& settings, const std::string& group, const LogSink& log);

}  // namespace zraft::server
