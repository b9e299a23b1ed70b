// SPDX-License-Identifier: Apache-2.0
//
// Queries the other members of a group, to check that it is safe to rebuild the group from a stopped member's data.
#pragma once

#include <vector>

#include "zraft/base/result.h"
#include "zraft/client/settings.h"
#include "zraft/net/status.h"

namespace zraft::client {

// Queries the nodes in `settings` and the members that `copy` lists, and passes their statuses to check_recovery() of
// copy_gate.h. An unreachable node counts as lost. A node that refuses the request, for example because a certificate
// is missing, may have newer data, so the check fails. Blocks. Errors: conflict, bad_request (unusable certificates).
[[nodiscard]] Result<> ask_before_recovery(const net::PeerStatus& copy, const std::vector<raft::NodeId>& stopped,
                                           Settings settings, Duration timeout);

}  // namespace zraft::client
