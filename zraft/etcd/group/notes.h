// SPDX-License-Identifier: Apache-2.0
//
// What etcd knows of a cluster and its members, and Raft does not. It is kept in the notes of the membership
// (raft/membership.h), so it changes together with the members, and is there without a majority. The layout of a note
// is its list of fields (base/fields.h). A note that is empty or invalid says nothing.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/net/status.h"
#include "zraft/raft/types.h"

namespace zraft::etcd {

struct ClusterNote {
  std::uint64_t id = 0;          // for clients; it stays when the id of the group changes
  std::uint64_t initial_id = 0;  // that follows from the settings of the founder; etcd's data may have had another
  // The end of the log with which the group began. With the data of etcd, it is the end of etcd's log.
  raft::Term first_term = {};
  raft::Index first_index = {};
  bool is_imported = false;
  std::uint64_t imported_bytes = 0;
  static void list(auto& self, auto& fields) {
    fields(self.id, self.initial_id, self.first_term, self.first_index, self.is_imported, self.imported_bytes);
  }
};

struct MemberNote {
  std::string name = {};  // empty: the member has not started yet
  std::vector<std::string> peer_urls = {};
  std::vector<std::string> client_urls = {};
  bool awaits_vote = false;  // it was added as a voter, and is a learner until it starts
  static void list(auto& self, auto& fields) { fields(self.name, self.peer_urls, self.client_urls, self.awaits_vote); }
};

[[nodiscard]] Bytes encode(const ClusterNote& note);
[[nodiscard]] Bytes encode(const MemberNote& note);
// Without a note, the id is that of the group.
[[nodiscard]] ClusterNote cluster_note_of(const net::PeerStatus& member);
// Without a note, the name is that of the node, and there are no URLs.
[[nodiscard]] MemberNote member_note_of(const raft::Membership& membership, const raft::Member& member);

}  // namespace zraft::etcd
