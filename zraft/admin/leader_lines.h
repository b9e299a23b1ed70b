// SPDX-License-Identifier: Apache-2.0
//
// The latest changes of the leader of a group, merged from what its members remember. For `zraft why` and the
// dashboard. These functions read no clock.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/client/members.h"

namespace zraft::client {

struct LeaderLine {
  std::int64_t time_ms = 0;  // since 1970
  raft::Term term;
  std::string leader;  // "name@host:port"; empty: the leader of this term stepped down
  std::string why;     // empty: no member that answers knows it
};

// Oldest first. `now_ms`: milliseconds since 1970, when the members answered.
[[nodiscard]] std::vector<LeaderLine> leader_lines(const std::vector<MemberStatus>& rows, std::int64_t now_ms);

// As JSON, with the name of the group.
[[nodiscard]] std::string text_of(const std::string& group, const std::vector<LeaderLine>& lines);

// "2026-03-01T21:03:07Z"
[[nodiscard]] std::string utc(std::int64_t since_epoch_ms);

}  // namespace zraft::client
