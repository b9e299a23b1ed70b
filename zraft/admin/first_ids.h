// SPDX-License-Identifier: Apache-2.0
//
// The ids of a group's first members are derived from the random group id and the names of their nodes. From these ids,
// a node without data can infer two facts that no other node stores on disk: whether it was removed, and whether the
// founder has begun an election (host/forming/forming.h).
#pragma once

#include <string_view>

#include "zraft/base/digest.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/types.h"

namespace zraft::client {

// The last position in the log of a new, empty group. Its two entries hold the membership and the version.
constexpr raft::Position first_entries{{1}, {2}};

// Returns the id that `peer` gets if it is one of the initial members of `group`. A node without data can compute this
// id. If the group lists the id as removed, the node learns that it is a removed member and not a new one.
[[nodiscard]] inline raft::NodeId first_id_of(raft::GroupId group, std::string_view peer) {
  return {mix(group.value, net::name_in(peer)) | 1};
}

// Returns the id of the founder: the member that creates the group in `term`, while the other nodes have no data. The
// id reveals whether the first election has begun. Only the founder can begin that election, and doing so raises the
// founder's term. Its id then differs from founder_id_of() for its current term.
[[nodiscard]] inline raft::NodeId founder_id_of(raft::GroupId group, std::string_view peer, raft::Term term) {
  return {mix(first_id_of(group, peer).value, term.value) | 1};
}

}  // namespace zraft::client
