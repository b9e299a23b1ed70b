// SPDX-License-Identifier: Apache-2.0
//
// What a node without a member does, from what the other nodes answer. It founds the group, joins it, or waits.
//
//   1. A node that finds the group joins it, and gets all data from its leader. If the group has had an election, the
//      node may have voted there before it lost its disk. So it does not vote until it has caught up.
//   2. Otherwise the nodes tell each other where their logs of etcd end. As in an election, the newest log among a
//      majority has every acknowledged write. Its node founds the group; without data, the one with the lowest id.
//   3. Only a founder has a log, so only it can become the first leader, and it needs the votes of a majority. A node
//      has one member. So if two nodes found a group at the same time, at most one of the groups gets a leader.
//
// The founder draws the id of the group. If a majority loses its disks while all other nodes are down, it founds a
// second group, because this looks like a first start. The other nodes then never mix their data with it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/cluster_settings.h"
#include "zraft/net/wire.h"

namespace zraft::etcd {

// What a node knows by itself.
struct Candidacy {
  std::string node = {};  // its name
  std::uint64_t cluster_id = 0;
  Member self = {};
  std::vector<Member> members = {};  // the first ones, or those of etcd's data
  bool joins_only = false;           // it never founds the group, and does not know its id

  // Of etcd's data.
  bool has_data = false;
  std::uint64_t initial_id = 0;  // the id that the cluster would have without it
  raft::Position last = {};
  raft::Index committed = {};
  std::uint64_t store_bytes = 0;
};

// That of a node without data. Errors: bad_request.
[[nodiscard]] Result<Candidacy> candidacy_of(const ClusterSettings& settings, const std::string& node);

// How the node answers the others. `is_founding`: it has decided to found the group.
[[nodiscard]] net::PeerStatus status_of(const Candidacy& own, const std::string& group, bool is_founding);

struct Found {
  raft::Membership membership = {};
  bool is_complete = false;  // all voters have answered, so waiting adds nothing
};
struct Join {
  net::PeerStatus through = {};  // a member of the group
  net::StartPeer start = {};
};
struct Wait {
  std::string why = {};
};
// An error: the node must not start.
using Step = std::variant<Found, Join, Wait, Error>;

// `others`: what the other nodes have answered, members and candidates.
[[nodiscard]] Step next_step(const Candidacy& own, const std::vector<net::PeerStatus>& others);

// Whether a member should be destroyed, so that its node can join the group of `rival`: another one of the same
// cluster, which has a leader. `others`: what the nodes of its own group have answered.
[[nodiscard]] bool gives_way(const net::PeerStatus& member, const net::PeerStatus& rival,
                             const std::vector<net::PeerStatus>& others);

// Whether the group of this member has had an election, as far as the member knows.
[[nodiscard]] bool has_seen_election(const net::PeerStatus& member);

}  // namespace zraft::etcd
