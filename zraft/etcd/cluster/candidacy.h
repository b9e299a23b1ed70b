// SPDX-License-Identifier: Apache-2.0
//
// Turns etcd's settings and data into a host::DesiredGroup for the group `kv` (host/forming/forming.h). The etcd API
// adds these rules for forming a group: the ids of the cluster and its members derive from the settings, and among
// nodes with etcd data, the node with the newest log founds the group. With etcd's flags, a member is identified by its
// URLs, and error messages give advice in terms of etcd's tools.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/cluster_settings.h"
#include "zraft/host/forming/forming.h"

namespace zraft::etcd {

// What a node knows about its cluster from its own settings and data, before it contacts the other nodes.
struct Candidacy {
  std::string node = {};  // the name of the node
  std::uint64_t cluster_id = 0;
  Member self = {};
  std::vector<Member> members = {};  // the initial members, or the members in etcd's data
  // True if the node may only join an existing group, never found one. It then does not know the cluster id.
  bool joins_only = false;
  // True if the data directory shows that the node once had a member, whose data is gone. Requires: joins_only.
  bool has_lost_data = false;
  // The paths that an operator must move away to wipe the node, as a phrase for error messages.
  std::string places = "its data directory";
  // True if the node accepts `zraft` commands. Advice in messages then names those commands instead of etcdctl's.
  bool takes_commands = false;

  // True if the node has data of etcd to import. The fields below describe that data.
  bool has_data = false;
  // True with --force-new-cluster. If the group does not exist yet, this node founds it as the only member.
  bool is_forced = false;
  std::uint64_t initial_id = 0;  // the id that the cluster would have without etcd's data
  raft::Position last = {};
  raft::Index committed = {};
  std::uint64_t store_bytes = 0;
};

// Returns the candidacy of a node without data. Errors: bad_request.
[[nodiscard]] Result<Candidacy> candidacy_of(const ClusterSettings& settings, const std::string& node);

// Returns the error for a node whose member was removed from the cluster. Bitnami's etcd image matches the start of the
// text.
[[nodiscard]] Error removal_of(const std::string& places);

// Errors: bad_request (a member has too many URLs).
[[nodiscard]] Result<host::DesiredGroup> desired_group(const Candidacy& own, const std::string& group);

}  // namespace zraft::etcd
