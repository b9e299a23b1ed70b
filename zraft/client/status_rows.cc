// SPDX-License-Identifier: Apache-2.0
//
// See status_rows.h.
#include "zraft/client/status_rows.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "zraft/client/client.h"

namespace zraft::client {

std::vector<MemberStatus> patient_status(Client& client, Duration timeout) {
  using Clock = std::chrono::steady_clock;
  const auto count_silent = [](const std::vector<MemberStatus>& rows) {
    return std::ranges::count_if(rows, [](const MemberStatus& row) {
      return row.error.code == Code::timeout || row.error.text.ends_with(" does not answer");
    });
  };
  const Clock::time_point end = Clock::now() + std::chrono::nanoseconds(timeout.ns);
  std::vector<MemberStatus> rows = client.status(timeout);
  while (count_silent(rows) > 0 && Clock::now() < end) {
    std::vector<MemberStatus> again = client.status(end - Clock::now());
    if (Clock::now() < end || count_silent(again) < count_silent(rows)) rows = std::move(again);
  }
  return rows;
}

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
