// SPDX-License-Identifier: Apache-2.0
//
// Asks other nodes for their members of a group, and tells from the answers whether this node's member still belongs to
// its cluster. The answers must come from the addresses of members, so that nobody else can stop a node.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "zraft/client/async_client.h"

namespace zraft::etcd {

[[nodiscard]] std::vector<std::string> addresses_of_others(const raft::Membership& membership, raft::NodeId self);

// `then` gets the answers, and the addresses of the nodes that did not answer within the client's attempt timeout. The
// `peer` of a member with a leader has the address at which it has answered: a copy still names that of its original.
using TakeStatus = std::function<void(std::vector<net::PeerStatus> rows, std::vector<std::string> silent)>;
void ask_for_status(node::Loop& loop, client::AsyncClient& client, const std::string& group,
                    std::vector<std::string> addresses, const TakeStatus& then);

// True if a row shows that the cluster goes on without `member`, and the host may never hear of it. A voter of a group
// that was continued does not count: it campaigns, and then its host marks it on the disk (raft/lineage.h).
[[nodiscard]] bool is_left_out(const net::PeerStatus& member, const std::vector<net::PeerStatus>& rows);

// True if the row is of a copy of this member's group that was forced to go on alone, on a machine outside the cluster.
[[nodiscard]] bool is_forced_copy(const net::PeerStatus& member, const net::PeerStatus& row);

// Returns a member of another group with a leader, which has the same cluster id, or with `is_any_id` any id.
[[nodiscard]] const net::PeerStatus* rival_of(const net::PeerStatus& member, const std::vector<net::PeerStatus>& rows,
                                              bool is_any_id = false);

}  // namespace zraft::etcd
