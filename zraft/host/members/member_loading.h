// SPDX-License-Identifier: Apache-2.0
//
// Starts the members of the catalogue after a restart, a few at a time, so that the first ones serve while the others
// wait. A damaged member does not prevent the others from running.
#pragma once

#include "zraft/host/members/member_table.h"

namespace zraft::host {

// `logs`: what the shard's log has. Calls `loaded` when no member is Loading any more. If the catalogue and the log do
// not match, returns the error instead, and changes nothing on the disk.
[[nodiscard]] Result<> load_members(ShardContext& shard, MemberTable& table,
                                    std::map<raft::GroupId, raft::Recovered> logs, node::Task loaded);

}  // namespace zraft::host
