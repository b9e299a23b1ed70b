// SPDX-License-Identifier: Apache-2.0
//
// Health checks for all members that the nodes report under one group name, and additional checks for `_roles`.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "zraft/health/health.h"

namespace zraft::health {

constexpr const char* rejoining_of_etcd =
    "stop the node, move its data directory away, and start it with --initial-cluster-state existing";

[[nodiscard]] inline bool is_present(const client::MemberStatus& row) {
  return row.error.code == Code::ok && !row.status.is(net::MemberRole::removed);
}

// The input that the checks of all groups share.
struct Evidence {
  const client::ClusterStatus& cluster;
  std::map<std::string, const client::MemberStatus*> failed;  // the status queries that ended with an error, by peer
  std::vector<Spare> spares;
  EtcdNotes notes;
};

// The result of check_group(). If several groups have the same name, it describes the one that is treated as real.
struct CheckedGroup {
  raft::Membership membership;
  const client::MemberStatus* led = nullptr;  // a member that knows a leader; null: none does
};

// Checks the group `name`, and appends its problems to `problems`. `present` holds the statuses that the nodes have
// reported under this name, filtered by is_present().
CheckedGroup check_group(const std::string& name, const std::vector<const client::MemberStatus*>& present,
                         const Evidence& evidence, std::vector<Problem>& problems);
// Appends the problems that the group `_roles` causes for the other groups (roles_health.cc). Call check_group() first.
void check_roles(const std::vector<client::MemberStatus>& rows, const CheckedGroup& of_roles,
                 std::vector<Problem>& problems);

// Returns the command or instruction that discards the member `copy`, even if it has writes that its group lacks.
[[nodiscard]] std::string how_to_give_up(const client::MemberStatus& copy);

}  // namespace zraft::health
