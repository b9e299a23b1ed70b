// SPDX-License-Identifier: Apache-2.0
//
// Decides from the answers of the other nodes whether a node without a member founds the group, joins it, or waits.
//
//   1. A node that finds the group joins it, and gets all data from its leader. If the group has had an election, the
//      node may have voted there before it lost its disk. So it does not vote until it has caught up.
//   2. Otherwise the nodes tell each other where their logs of etcd end. As in an election, the newest log among a
//      majority has every acknowledged write. Its node founds the group; without data, the one with the lowest id.
//   3. Only a founder has a log, so only it can become the first leader, and it needs the votes of a majority. A node
//      has one member. So if two nodes found a group at the same time, at most one of the groups gets a leader.
//
// The founder draws a random group id. If a majority loses its disks while all other nodes are down, that majority
// founds a second group, as at a first start. The different id keeps the other nodes from mixing the data.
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

// What a node knows before it asks the other nodes.
struct Candidacy {
  std::string node = {};  // the name of the node
  std::uint64_t cluster_id = 0;
  Member self = {};
  std::vector<Member> members = {};           // the initial members, or the members in etcd's data
  bool joins_only = false;                    // the node never founds the group, and does not know the cluster id
  bool has_lost_data = false;                 // its directory shows that it had a member. Requires: joins_only
  std::string places = "its data directory";  // what to move away so that the node has no data, for messages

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

// Returns the status that this node reports to the others. `is_founding`: the node has decided to found the group.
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
  bool needs_operator = false;  // waiting alone may not help
  bool is_for_founder = false;  // another node founds the group, or is about to
};
// An Error means that the node must not start.
using Step = std::variant<Found, Join, Wait, Error>;

// `others`: what the other nodes have answered, members and candidates.
[[nodiscard]] Step next_step(const Candidacy& own, const std::vector<net::PeerStatus>& others);

// True if `member` should be destroyed, so that its node can join the group of `rival`: another group of the same
// cluster, which has a leader. `others`: the answers from the nodes of the member's own group.
[[nodiscard]] bool gives_way(const net::PeerStatus& member, const net::PeerStatus& rival,
                             const std::vector<net::PeerStatus>& others);

// Whether the group of this member has had an election, as far as the member knows.
[[nodiscard]] bool has_seen_election(const net::PeerStatus& member);

}  // namespace zraft::etcd
