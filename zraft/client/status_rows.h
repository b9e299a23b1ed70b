// SPDX-License-Identifier: Apache-2.0
//
// What the administration reads from the rows that gather_status() returns.
#pragma once

#include <vector>

#include "zraft/client/async_admin.h"

namespace zraft::client {

// A gathering gives a silent node up after about a second. It may only be slow, so this one asks until the deadline.
// Requires: `reader` lives until `done` was called.
void gather_patiently(node::Loop& loop, AsyncClient& session, StatusReader& reader, Instant deadline,
                      MoveOnlyFunction<void(std::vector<MemberStatus>)> done);
// Of the members that have answered.
[[nodiscard]] std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows);
// For the rows of one name. Errors: conflict (groups with different ids have leaders).
[[nodiscard]] Result<> check_one_group(const std::vector<MemberStatus>& rows);

}  // namespace zraft::client
