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

constexpr Duration answer_time = Duration::seconds(1);

[[nodiscard]] std::vector<std::string> addresses_of_others(const raft::Membership& membership, raft::NodeId self);

// `then` gets the answers, and the addresses of the nodes that did not answer within `answer_time`.
using TakeStatus = std::function<void(std::vector<net::PeerStatus> rows, std::vector<std::string> silent)>;
void ask_for_status(node::Loop& loop, client::AsyncClient& client, const std::string& group,
                    std::vector<std::string> addresses, const TakeStatus& then);

// True if a row shows that the cluster goes on without `member`, and the host may never hear of it. A voter of a group
// that was continued does not count: it campaigns, and then its host marks it on the disk (raft/lineage.h).
[[nodiscard]] bool is_left_out(const net::PeerStatus& member, const std::vector<net::PeerStatus>& rows);

// Returns a member of another group with a leader, which has the same cluster id, or with `is_any_id` any id.
[[nodiscard]] const net::PeerStatus* rival_of(const net::PeerStatus& member, const std::vector<net::PeerStatus>& rows,
                                              bool is_any_id = false);

}  // namespace zraft::etcd
