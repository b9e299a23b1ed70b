// SPDX-License-Identifier: Apache-2.0
//
// Explains why a group does not serve a command, from the statuses of its members. These functions send no requests.
#pragma once

#include <string>
#include <vector>

#include "zraft/client/members.h"

namespace zraft::cli {

// Returns the error for a command that has reached no member of `group`. The error says whether the group does not
// exist, or its nodes do not answer. `rows` are the results of the status requests. An empty `group` means any group.
[[nodiscard]] Error no_member(const std::string& group, const std::vector<client::MemberStatus>& rows);

// Returns a warning line for each node that does not answer. Such a node's groups are missing from the output.
[[nodiscard]] std::string silent_nodes(const std::vector<client::MemberStatus>& rows);

// Says which members answer and which do not. Returns an empty text if a member knows a leader, or if none answers.
[[nodiscard]] std::string no_leader(const std::vector<client::MemberStatus>& rows);

// Returns a warning line for each of `peers` that is not in the leader's membership, because it may be a typing error.
[[nodiscard]] std::string non_member_warnings(const std::vector<std::string>& peers,
                                              const std::vector<client::MemberStatus>& rows);

}  // namespace zraft::cli
