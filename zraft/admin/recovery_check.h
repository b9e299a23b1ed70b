// SPDX-License-Identifier: Apache-2.0
//
// Asks the other members of a group before it is rebuilt from a stopped copy.
#pragma once

#include <vector>

#include "zraft/base/result.h"
#include "zraft/client/settings.h"
#include "zraft/net/status.h"

namespace zraft::client {

// Blocks. Asks the nodes in `settings`, and those that the membership of the copy names, and judges their answers with
// check_recovery() of copy_gate.h. A node that cannot be reached counts as lost. One that refuses the question, for
// example for lack of a certificate, may have anything. Errors: conflict, bad_request (unusable certificates).
[[nodiscard]] Result<> ask_before_recovery(const net::PeerStatus& copy, const std::vector<raft::NodeId>& stopped,
                                           Settings settings, Duration timeout);

}  // namespace zraft::client
