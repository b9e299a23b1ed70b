// SPDX-License-Identifier: Apache-2.0
//
// Decides whether one member's data (its "copy") may be deleted, or may be used to rebuild the whole group. Commands,
// the rollback of a group's creation, and a member that gives way to another group all call check_deletion() before
// they delete a copy. Only `destroy GROUP` and forced commands skip the check. All functions are pure. They decide from
// the statuses (`rows`) that the nodes report for all groups with one name, and tell these groups apart by id.
#pragma once

#include <vector>

#include "zraft/admin/first_ids.h"
#include "zraft/base/result.h"
#include "zraft/net/status.h"

namespace zraft::client {

// True if the row comes from a node that is forming the group and has no member yet (host/forming/forming.h).
[[nodiscard]] bool is_candidate(const net::PeerStatus& row);

// True if the member has no data: its log is empty, or has only some of the initial entries of the group's founder.
[[nodiscard]] bool has_no_log_to_lead(const net::PeerStatus& row);
// True if the member runs with its whole log, and is not about to be destroyed.
[[nodiscard]] bool can_vote(const net::PeerStatus& member);
// True if a row shows that the member `id` can vote, or is fetching entries that its disk has lost.
[[nodiscard]] bool is_running(const std::vector<net::PeerStatus>& rows, raft::GroupId group, raft::NodeId id);
// True if a row shows that this member can vote, and follows the leader if there is one.
[[nodiscard]] bool is_working(const std::vector<net::PeerStatus>& rows, raft::GroupId group, raft::NodeId id);
// True if a majority of these voters is working.
[[nodiscard]] bool has_majority(const std::vector<net::PeerStatus>& rows, raft::GroupId group,
                                const raft::Membership& of);
// True if `member` and `lost` are the only voters, and `member` can replace `lost` without a leader
// (raft/replacement.cc).
[[nodiscard]] bool can_go_on_alone(const net::PeerStatus& member, raft::NodeId lost);

// True if `member` would win an election against `other`. Nodes before version 13 report only the length of the log.
[[nodiscard]] bool has_newer_log(const net::PeerStatus& member, const net::PeerStatus& other);
// Returns the most up-to-date member of `group`: the leader of the latest term, or else the member with the newest log.
// Returns null if no row of the group has a membership.
[[nodiscard]] const net::PeerStatus* best_informed(const std::vector<net::PeerStatus>& rows, raft::GroupId group);

// True if the member `copy` may hold writes that a recovery has lost. That is so if `rows` show that the group was
// recovered from a log that is older or shorter than the log of `copy`. A longer log counts even if its last term is
// lower. Its extra entries may be acknowledged writes, which the other members lost by a restore of old disk images.
[[nodiscard]] bool is_beyond_recovery(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows);
// True if `row` shows that the group continues without the member `copy`: either the removal of `copy` is committed, or
// a recovery has replaced the group with a new one.
[[nodiscard]] bool was_left_out(const net::PeerStatus& copy, const net::PeerStatus& row);
// True if `rows` show that the group continues without the member `copy`, and that the group has all writes of `copy`.
[[nodiscard]] bool is_left_over(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows);
// True if `row` shows a recovered group whose log provably includes all writes of `copy`. The proof needs the position
// at which the recovered log ended. Recoveries before release 0.6.0 did not record that position.
[[nodiscard]] bool is_within_recovery(const net::PeerStatus& copy, const net::PeerStatus& row);
// True if the group cannot need the data of the member `copy`. Always false if is_beyond_recovery() holds. Otherwise
// true in three cases:
// - The member has never accepted a write, for example because its term and its log are not past `first`. `first` is
//   the position at which the group's log began. A write requires an election, which raises the term.
// - The group continues without the member, and has all the member's writes (is_left_over()).
// - The member has the role `removed`, and its own membership no longer lists it. The role alone proves nothing,
//   because a member that was stopped by a recovery has that role too.
[[nodiscard]] bool is_needless(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows,
                               raft::Position first = first_entries);
// Succeeds if the member `copy` may be deleted: either is_needless() holds, or a majority of the voters works without
// `copy`. Such a majority has every acknowledged write. `rows` must include `copy`, unless no node was queried.
// Errors: conflict.
[[nodiscard]] Result<> check_deletion(const net::PeerStatus& copy, const std::vector<net::PeerStatus>& rows,
                                      raft::Position first = first_entries);

// Allows rebuilding the group from the stopped member `copy`, unless the running members (`rows`) show a safer way.
// `stopped` lists the voters that have intact data and could also be started. Errors: conflict.
[[nodiscard]] Result<> check_recovery(const net::PeerStatus& copy, const std::vector<raft::NodeId>& stopped,
                                      const std::vector<net::PeerStatus>& rows);

}  // namespace zraft::client
