// SPDX-License-Identifier: Apache-2.0
//
// Decides whether one member's data, its copy, may be deleted, or may replace the whole group. Whatever deletes a copy
// asks check_deletion() first: a command, the undo of a creation, and a member that gives way. Only `destroy GROUP` and
// a forced command do not. All functions are pure. Their evidence is what the nodes report of all groups with that
// name. A group is known by its id.
#pragma once

#include <vector>

#include "zraft/admin/first_ids.h"
#include "zraft/base/result.h"
#include "zraft/net/status.h"

namespace zraft::client {

// True if the row is that of a node that has no member yet (host/forming/forming.h).
[[nodiscard]] bool is_candidate(const net::PeerStatus& row);

// True if the member has no data, and at most some of the entries that its founder began with.
[[nodiscard]] bool has_no_log_to_lead(const net::PeerStatus& row);
// True if the member runs with its whole log, and is not about to be destroyed.
[[nodiscard]] bool can_vote(const net::PeerStatus& member);
// True if a row shows that this member can vote, or fetches what it has lost.
[[nodiscard]] bool is_running(const std::vector<net::PeerStatus>& rows, raft::GroupId group, raft::NodeId id);
// True if a row shows that this member can vote, and follows the leader if there is one.
[[nodiscard]] bool is_working(const std::vector<net::PeerStatus>& rows, raft::GroupId group, raft::NodeId id);
// True if a majority of these voters is working.
[[nodiscard]] bool has_majority(const std::vector<net::PeerStatus>& rows, raft::GroupId group,
                                const raft::Membership& of);
// True if this member and `lost` are the only voters, and it can replace `lost` without a leader (raft/replacement.cc).
[[nodiscard]] bool can_go_on_alone(const net::PeerStatus& member, raft::NodeId lost);

// True if `member` would win an election against `other`. Nodes before version 13 tell only the length of the log.
[[nodiscard]] bool has_newer_log(const net::PeerStatus& member, const net::PeerStatus& other);
// The member of this group that knows most: the leader of the latest term, or the one with the newest log. Null: none
// of them shows a membership.
[[nodiscard]] const net::PeerStatus* best_informed(const std::vector<net::PeerStatus>& rows, raft::GroupId group);

// True if another row shows that the group was recovered from an older or a shorter log than that of this copy. A
// longer log of an earlier term may have acknowledged writes, if the other members have returned from old images.
[[nodiscard]] bool is_beyond_recovery(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows);
// True if `row` shows a committed removal of this copy, or a group that continues the one of this copy.
[[nodiscard]] bool was_left_out(const net::PeerStatus& copy, const net::PeerStatus& row);
// True if another row shows that the group has gone on without this copy, and has all its writes.
[[nodiscard]] bool is_left_over(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows);
// True if the copy is left over from a recovery, and `row` shows where the recovered log ended, which a recovery before
// release 0.6.0 has not noted.
[[nodiscard]] bool is_within_recovery(const net::PeerStatus& copy, const net::PeerStatus& row);
// True if the copy has never taken a write, or is left over, or was removed. A removed copy that shows itself among the
// members may have been stopped by a recovery, so that alone is no evidence. `first`: where the log of the group began,
// if the caller knows it. Only an election raises its term.
[[nodiscard]] bool is_needless(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows,
                               raft::Position first = first_entries);
// A copy may go if it is needless, or if a majority of the voters works without it: that majority has every
// acknowledged write. `rows` include the copy, or are empty if nobody was asked. Errors: conflict.
[[nodiscard]] Result<> check_deletion(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows,
                                      raft::Position first = first_entries);

// A group may be rebuilt from a stopped copy unless the running members show a better way. `stopped`: the voters whose
// intact copies could be started too. Errors: conflict.
[[nodiscard]] Result<> check_recovery(const net::PeerStatus& copy, const std::vector<raft::NodeId>& stopped,
                                      const std::vector<net::PeerStatus>& rows);

}  // namespace zraft::client
