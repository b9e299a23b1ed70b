// SPDX-License-Identifier: Apache-2.0
//
// Lets a group go on whose majority is lost for good, from the data of one member. Writes that this member lacks are
// lost, also acknowledged ones, and all sessions end. `zraft recover` does the same from the command line.
//
// 1. Stop all remaining nodes. Call inspect_member() at each, and choose the one with the latest last entry.
// 2. Call recover_group() there, once, and start its node. It is the only member of the group.
// 3. Add other members (LocalMember::change_members), on empty data directories.
//
// Both functions block, and need the directories of a node that does not run. Errors: busy (it runs), not_found (it has
// no member of the group), bad_request (the member was removed, or has no data yet), corrupt, io.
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
  // Of the last entry of its log. The later one has the higher term, or with equal terms the higher index.
  raft::Term term = {};
  raft::Index index = {};
  std::vector<std::string> members = {};  // of the group, as this member knew them
};

// Changes nothing.
[[nodiscard]] Result<MemberData> inspect_member(const EmbedOptions& node, const std::string& group);
// Returns the data as it was before. After an error nothing has changed, except after timeout_unknown_outcome. It asks
// the other members first, with the certificates of the node. Errors: conflict (those that answer have a leader or a
// newer copy, or are a majority together with this one).
[[nodiscard]] Result<MemberData> recover_group(const EmbedOptions& node, const std::string& group);
// The same without asking.
[[nodiscard]] Result<MemberData> recover_group_by_force(const EmbedOptions& node, const std::string& group);

}  // namespace zraft::host
