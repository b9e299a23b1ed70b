// SPDX-License-Identifier: Apache-2.0
//
// What the administration reads from the rows that gather_status() returns.
#pragma once

#include <vector>

#include "zraft/base/time.h"
#include "zraft/client/admin.h"

namespace zraft::client {

class Client;

// Client::status() gives a silent node up after about a second. It may only be slow, so this asks until the timeout.
[[nodiscard]] std::vector<MemberStatus> patient_status(Client& client, Duration timeout);
// Of the members that have answered.
[[nodiscard]] std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows);
// For the rows of one name. Errors: conflict (groups with different ids have leaders).
[[nodiscard]] Result<> check_one_group(const std::vector<MemberStatus>& rows);

}  // namespace zraft::client
