// SPDX-License-Identifier: Apache-2.0
//
// Hands the leadership of all groups on this host to other members before the host stops (thesis 3.10). Clients then
// need not wait for an election, and this host answers the requests that it has accepted. A group stays as it is if no
// member can take over, or if the transfer does not finish in time.
#pragma once

#include "zraft/host/members/member_table.h"

namespace zraft::host {

// Calls `done` in a later task, at the latest at the deadline, unless the shard ends first.
void hand_over_all(ShardContext& shard, MemberTable& members, Instant deadline, node::Task done);

}  // namespace zraft::host
