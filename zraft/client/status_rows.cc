// SPDX-License-Identifier: Apache-2.0
//
// See status_rows.h.
#include "zraft/client/status_rows.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace zraft::client {
namespace {

std::ptrdiff_t count_silent(const std::vector<MemberStatus>& rows) {
  return std::ranges::count_if(rows, [](const MemberStatus& row) {
    return row.error.code == Code::timeout || row.error.text.ends_with(" does not answer");
  });
}

// NOLINTBEGIN(misc-no-recursion): through a callback
void gather_again(node::Loop& loop, AsyncClient& session, StatusReader& reader, Instant deadline,
                  std::optional<std::vector<MemberStatus>> before,
                  MoveOnlyFunction<void(std::vector<MemberStatus>)> done) {
  reader.gather(loop, session, deadline,
                [&loop, &session, &reader, deadline, before = std::move(before),
                 done = std::move(done)](std::vector<MemberStatus> rows) mutable {
                  if (count_silent(rows) == 0) return done(std::move(rows));
                  if (loop.now() < deadline) {
                    return gather_again(loop, session, reader, deadline, std::move(rows), std::move(done));
                  }
                  // The deadline may have cut this round short.
                  done(before && count_silent(*before) <= count_silent(rows) ? std::move(*before) : std::move(rows));
                });
}
// NOLINTEND(misc-no-recursion)

}  // namespace

void gather_patiently(node::Loop& loop, AsyncClient& session, StatusReader& reader, Instant deadline,
                      MoveOnlyFunction<void(std::vector<MemberStatus>)> done) {
  gather_again(loop, session, reader, deadline, std::nullopt, std::move(done));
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
