// SPDX-License-Identifier: Apache-2.0
//
// See status_rows.h.
#include "zraft/client/status_rows.h"

#include <string>

namespace zraft::client {

bool is_silent(const Error& error) { return error.code == Code::timeout || error.text.ends_with(" does not answer"); }

bool is_absent(const Error& error) { return is_silent(error) || error.text.starts_with("cannot connect to "); }

std::vector<net::PeerStatus> statuses_in(const std::vector<MemberStatus>& rows) {
  std::vector<net::PeerStatus> statuses;
  for (const MemberStatus& row : rows) {
    if (row.error.code == Code::ok) statuses.push_back(row.status);
  }
  return statuses;
}

Result<> check_one_group(const std::vector<MemberStatus>& rows) {
  const MemberStatus* first = nullptr;
  for (const MemberStatus& row : rows) {
    if (row.error.code != Code::ok || row.status.leader.empty()) continue;
    if (first == nullptr) first = &row;
    if (first->status.group_id == row.status.group_id) continue;
    return fail(Code::conflict, "two groups with the name " + row.status.group + " have leaders, " +
                                    first->status.leader + " and " + row.status.leader +
                                    "; name only the nodes of one as hosts, or see zraft health");
  }
  return {};
}

}  // namespace zraft::client
