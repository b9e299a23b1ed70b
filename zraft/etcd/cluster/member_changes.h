// SPDX-License-Identifier: Apache-2.0
//
// etcd's membership changes, with etcd's checks and errors. Each function takes the status of the leader, and returns
// the membership after the change.
//
// A member that is added as a voter begins as a learner, and gets its vote when it has started and caught up. So adding
// a member never costs the majority, as it can in etcd.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/group/answers.h"
#include "zraft/net/status.h"

namespace zraft::etcd {

using Changed = std::expected<raft::Membership, Status>;

struct ChangeRules {
  // True if a change requires that a majority of the voters has started and is connected to the member `here`.
  bool is_strict = true;
  std::size_t learners_max = 1;
  net::PeerStatus here = {};  // the status of the member that received the client's request
};

// Requires: the id of the member is not 0.
[[nodiscard]] Changed with_added(const net::PeerStatus& leader, const Member& member, const ChangeRules& rules);
[[nodiscard]] Changed with_removed(const net::PeerStatus& leader, std::uint64_t id, const ChangeRules& rules);
[[nodiscard]] Changed with_promoted(const net::PeerStatus& leader, std::uint64_t id, const ChangeRules& rules);
[[nodiscard]] Changed with_peer_urls(const net::PeerStatus& leader, std::uint64_t id, std::vector<std::string> urls);

// Records that the member has started on the node `node`, with the member's name and client URLs.
[[nodiscard]] Changed with_started(const net::PeerStatus& leader, const Member& member, const std::string& node);

}  // namespace zraft::etcd
