// SPDX-License-Identifier: Apache-2.0
//
// The ids of the first members of a group follow from its random id and the names of their nodes. So they tell a node
// without data two things that no disk of the others stores (host/forming/forming.h).
#pragma once

#include <string_view>

#include "zraft/base/digest.h"
#include "zraft/net/peer_name.h"
#include "zraft/raft/types.h"

namespace zraft::client {

// The end of the log of a new group without data, which starts with its members and its version.
constexpr raft::Position first_entries{{1}, {2}};

// If the group lists this id as removed, the node knows that it was removed, and is not new.
[[nodiscard]] inline raft::NodeId first_id_of(raft::GroupId group, std::string_view peer) {
  return {mix(group.value, net::name_in(peer)) | 1};
}

// Of a member that begins the group alone in this term, while the others are empty. Only it can begin the first
// election. So as long as its term is this one, everybody who sees its id knows that there has been none.
[[nodiscard]] inline raft::NodeId founder_id_of(raft::GroupId group, std::string_view peer, raft::Term term) {
  return {mix(first_id_of(group, peer).value, term.value) | 1};
}

}  // namespace zraft::client
