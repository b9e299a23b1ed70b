// SPDX-License-Identifier: Apache-2.0
//
// Why a member cannot do its part, for `zraft health` and the page /readyz. Before a rolling restart continues with the
// next node, no member may have such a problem: the group could lose its majority. Also the small judgements on
// rows of the status that the administration shares.
#pragma once

#include <string>

#include "zraft/client/admin.h"
#include "zraft/net/wire.h"

namespace zraft::client {

// Returns an empty text if the member serves and is in contact with a leader. Requires: the member was not removed.
[[nodiscard]] std::string problem_of(const net::PeerStatus& member);

// Describes a member that the group lists, but that is missing from its running node.
[[nodiscard]] std::string problem_of_lost(const std::string& group, const std::string& peer, bool has_leader);

// For the error of a row. Silent: the node has let the time pass. Absent: that, or nothing listens there.
[[nodiscard]] bool is_silent(const Error& error);
[[nodiscard]] bool is_absent(const Error& error);
// Of the members that have answered.
[[nodiscard]] std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows);
// For the rows of one name. Errors: conflict (groups with different ids have leaders).
[[nodiscard]] Result<> check_one_group(const std::vector<MemberStatus>& rows);
// A command as advice, quoted for a shell where necessary.
[[nodiscard]] std::string shell_line(const std::vector<std::string>& words);

}  // namespace zraft::client
