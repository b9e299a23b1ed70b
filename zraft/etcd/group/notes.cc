// SPDX-License-Identifier: Apache-2.0
//
// See notes.h.
#include "zraft/etcd/group/notes.h"

#include "zraft/base/fields.h"

namespace zraft::etcd {

Bytes encode(const ClusterNote& note) { return encode_fields<OwnFields>(note); }

Bytes encode(const MemberNote& note) { return encode_fields<OwnFields>(note); }

ClusterNote cluster_note_of(const net::PeerStatus& member) {
  ClusterNote note;
  return decode_fields<OwnFields>(raft::note_of(member.membership, {}), note)
             ? note
             : ClusterNote{.id = member.group_id.value};
}

MemberNote member_note_of(const raft::Membership& membership, const raft::Member& member) {
  MemberNote note;
  if (decode_fields<OwnFields>(raft::note_of(membership, member.id), note)) return note;
  return {.name = member.peer.substr(0, member.peer.find('@'))};
}

std::uint64_t public_id_of(const raft::Membership& membership, raft::NodeId id) {
  MemberNote note;
  return decode_fields<OwnFields>(raft::note_of(membership, id), note) && note.id != 0 ? note.id : id.value;
}

const raft::Member* find_by_public_id(const raft::Membership& membership, std::uint64_t id) {
  for (const raft::Member& member : membership.members) {
    if (public_id_of(membership, member.id) == id) return &member;
  }
  return nullptr;
}

}  // namespace zraft::etcd
