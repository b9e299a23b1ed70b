// SPDX-License-Identifier: Apache-2.0
//
// The findings of `zraft top` and `zraft why`, as text and JSON. All are made from the statuses of the members.
// These functions read no clock and print nothing.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/admin/leader_lines.h"
#include "zraft/base/time.h"
#include "zraft/client/admin.h"

namespace zraft::cli {

// One line for each member. The rates are those between `before` and `now`, which are `passed` apart. The groups with
// the most commits come first. `lines_max` limits the number of lines; 0: no limit.
[[nodiscard]] std::string top_frame(const std::vector<client::MemberStatus>& before,
                                    const std::vector<client::MemberStatus>& now, Duration passed,
                                    std::size_t lines_max);
[[nodiscard]] std::string top_json(const std::vector<client::MemberStatus>& before,
                                   const std::vector<client::MemberStatus>& now, Duration passed);

[[nodiscard]] std::string why_text(const std::vector<client::LeaderLine>& lines);

}  // namespace zraft::cli
