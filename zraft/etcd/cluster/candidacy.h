// SPDX-License-Identifier: Apache-2.0
//
// Turns the settings and the data of etcd into a wish for the group `kv` (host/forming/forming.h). What etcd adds to
// the rules: the ids of the cluster and its members follow from the settings, and nodes with data of etcd found
// the group with the newest log. With etcd's flags, a member is known by its URLs, and operators get the advice that
// their tools understand.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/cluster_settings.h"
#include "zraft/host/forming/forming.h"

namespace zraft::etcd {

// What a node knows before it asks the other nodes.
struct Candidacy {
  std::string node = {};  // the name of the node
  std::uint64_t cluster_id = 0;
  Member self = {};
  std::vector<Member> members = {};           // the initial members, or the members in etcd's data
  bool joins_only = false;                    // the node never founds the group, and does not know the cluster id
  bool has_lost_data = false;                 // its directory shows that it had a member. Requires: joins_only
  std::string places = "its data directory";  // what to move away so that the node has no data, for messages
  bool takes_commands = false;                // of `zraft`, so that advice names these, and not those of etcdctl

  // The following fields describe the data of etcd that the node imports.
  bool has_data = false;
  bool is_forced = false;        // unless it finds the group, the node founds it alone, without the other `members`
  std::uint64_t initial_id = 0;  // the id that the cluster would have without etcd's data
  raft::Position last = {};
  raft::Index committed = {};
  std::uint64_t store_bytes = 0;
};

// Returns the candidacy of a node without data. Errors: bad_request.
[[nodiscard]] Result<Candidacy> candidacy_of(const ClusterSettings& settings, const std::string& node);

// Returns the error with which a node ends whose member is no longer in the cluster. Bitnami's image knows its start.
[[nodiscard]] Error removal_of(const std::string& places);

// Errors: bad_request (a member has too many URLs).
[[nodiscard]] Result<host::DesiredGroup> desired_group(const Candidacy& own, const std::string& group);

}  // namespace zraft::etcd
