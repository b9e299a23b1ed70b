// SPDX-License-Identifier: Apache-2.0
//
// Recovers a group that has permanently lost its majority, from the data of one surviving member. Writes that this
// member lacks are lost, even acknowledged ones, and all sessions end. `zraft recover` does the same from the command
// line.
//
// 1. Stop all remaining nodes. Call inspect_member() at each, and choose the one with the latest last entry.
// 2. Call recover_group() there, once, and start its node. It is the only member of the group.
// 3. Add other members (LocalMember::change_members), on empty data directories.
//
// The functions block, and work on the directories of a stopped node. Errors: busy (the node is running), not_found
// (the node has no member of the group), bad_request (the member was removed, or has no data yet), corrupt, io.
#pragma once

#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/host/embed.h"
#include "zraft/raft/numbers.h"

namespace zraft::host {

// The data of a member.
struct MemberData {
  std::string peer = {};  // "name@host:port"
  // The term and index of the last entry in the member's log. To find the later of two entries, compare the terms
  // first, and then the indexes.
  raft::Term term = {};
  raft::Index index = {};
  std::vector<std::string> members = {};  // the group's members, as this member last knew them
};

// Reads the data of this node's member of the group, without changing it.
[[nodiscard]] Result<MemberData> inspect_member(const EmbedOptions& node, const std::string& group);
// Makes this node's member the only member of the group. Returns the member's data from before the recovery. After an
// error other than timeout_unknown_outcome, nothing has changed.
//
// First asks the other members for their state, using the node's certificates. Errors: conflict (those that answer have
// a leader, have newer data, or form a majority with this member).
[[nodiscard]] Result<MemberData> recover_group(const EmbedOptions& node, const std::string& group);
// Like recover_group(), but does not ask the other members first.
[[nodiscard]] Result<MemberData> recover_group_by_force(const EmbedOptions& node, const std::string& group);

}  // namespace zraft::host
