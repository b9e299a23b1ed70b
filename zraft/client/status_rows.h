// SPDX-License-Identifier: Apache-2.0
//
// What the administration reads from the rows that gather_status() returns.
#pragma once

#include <vector>

#include "zraft/client/admin.h"

namespace zraft::client {

// For the error of a row. Silent: the node has let the time pass. Absent: that, or nothing listens there.
[[nodiscard]] bool is_silent(const Error& error);
[[nodiscard]] bool is_absent(const Error& error);
// Of the members that have answered.
[[nodiscard]] std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows);
// For the rows of one name. Errors: conflict (groups with different ids have leaders).
[[nodiscard]] Result<> check_one_group(const std::vector<MemberStatus>& rows);

}  // namespace zraft::client
