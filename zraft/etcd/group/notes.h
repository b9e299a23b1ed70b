// SPDX-License-Identifier: Apache-2.0
//
// The facts about a cluster and its members that etcd needs and Raft does not. They are stored in the notes of the
// membership (raft/membership.h), so they change with the members and are readable without a majority. The layout of a
// note is its list of fields (base/fields.h). An empty or invalid note counts as absent.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "zraft/net/status.h"
#include "zraft/raft/types.h"

namespace zraft::etcd {

struct ClusterNote {
  // The cluster id that etcd's clients see. It stays the same even if zraft's own group id changes.
  std::uint64_t id = 0;
  // The cluster id derived from the settings of the founding node. `id` may differ if etcd's data was imported.
  std::uint64_t initial_id = 0;
  // The last log position when the group began. After an import, this is the end of etcd's log.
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
  bool awaits_vote = false;  // the member was added as a voter, but is a learner until it starts
  // The id that clients see. It stays the same when a new member replaces a lost one. 0: clients see the Raft id.
  // Stored since group version 14.
  std::uint64_t id = 0;

  static void list(auto& self, auto& fields) {
    fields(self.name, self.peer_urls, self.client_urls, self.awaits_vote);
    fields.endings(self.id);
  }
};

[[nodiscard]] Bytes encode(const ClusterNote& note);
[[nodiscard]] Bytes encode(const MemberNote& note);
// Returns the cluster's note. Without a note, the cluster id is the group's id.
[[nodiscard]] ClusterNote cluster_note_of(const net::PeerStatus& member);
[[nodiscard]] inline raft::Term first_term_of(const net::PeerStatus& member) {
  return cluster_note_of(member).first_term;
}
// Returns the member's note. Without a note, the name is the node's name, and there are no URLs.
[[nodiscard]] MemberNote member_note_of(const raft::Membership& membership, const raft::Member& member);
// Convert between a member of Raft and the id by which clients know it. find_by_public_id() returns null if no member
// has that id.
[[nodiscard]] std::uint64_t public_id_of(const raft::Membership& membership, raft::NodeId id);
[[nodiscard]] const raft::Member* find_by_public_id(const raft::Membership& membership, std::uint64_t id);

}  // namespace zraft::etcd
