// SPDX-License-Identifier: Apache-2.0
//
// See other_nodes.h.
#include "zraft/etcd/cluster/other_nodes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "zraft/etcd/cluster/member.h"
#include "zraft/etcd/group/notes.h"
#include "zraft/raft/lineage.h"

namespace zraft::etcd {

std::vector<std::string> addresses_of_others(const raft::Membership& membership, raft::NodeId self) {
  std::vector<std::string> addresses;
  for (const raft::Member& other : membership.members) {
    if (other.id != self) addresses.push_back(address_of(other));
  }
  return addresses;
}

void ask_for_status(node::Loop& loop, client::AsyncClient& client, const std::string& group,
                    std::vector<std::string> addresses, const TakeStatus& then) {
  struct Round {
    std::size_t missing = 0;
    std::vector<net::PeerStatus> rows;
    std::vector<std::string> silent;
  };
  std::ranges::sort(addresses);
  addresses.erase(std::ranges::unique(addresses).begin(), addresses.end());
  if (addresses.empty()) return then({}, {});
  const auto round = std::make_shared<Round>();
  round->missing = addresses.size();
  for (const std::string& address : addresses) {
    client.ask(address, net::GetStatus{group}, loop.now() + client.attempt_timeout(),
               [round, address, then](const net::Reply& reply) {
                 if (const auto* status = std::get_if<net::Status>(&reply.body)) {
                   for (net::PeerStatus row : status->peers) {
                     if (!row.leader.empty()) row.peer = row.peer.substr(0, row.peer.find('@') + 1) + address;
                     round->rows.push_back(std::move(row));
                   }
                 } else if (reply.error.code != Code::not_found) {
                   round->silent.push_back(address);
                 }
                 if (--round->missing > 0) return;
                 std::ranges::sort(round->rows, {}, &net::PeerStatus::peer);  // keeps the text of a Wait stable
                 then(std::move(round->rows), std::move(round->silent));
               });
  }
}

bool is_left_out(const net::PeerStatus& member, const std::vector<net::PeerStatus>& rows) {
  const bool campaigns = member.membership.is_voter(member.self) && !member.is(net::MemberRole::incomplete);
  return std::ranges::any_of(rows, [&](const net::PeerStatus& row) {
    if (row.group_id != member.group_id) return !campaigns && raft::continues(row.membership, member.group_id);
    return row.membership_index <= row.commit && raft::was_removed(row.membership, member.self);
  });
}

bool is_forced_copy(const net::PeerStatus& member, const net::PeerStatus& row) {
  const auto is_at_row = [&row](const raft::Member& any) { return row.peer.ends_with("@" + address_of(any)); };
  return !row.leader.empty() && raft::continues(row.membership, member.group_id) &&
         std::ranges::none_of(member.membership.members, is_at_row);
}

const net::PeerStatus* rival_of(const net::PeerStatus& member, const std::vector<net::PeerStatus>& rows,
                                bool is_any_id) {
  const auto rival = std::ranges::find_if(rows, [&](const net::PeerStatus& row) {
    return !row.leader.empty() && row.group_id != member.group_id &&
           (is_any_id || cluster_note_of(row).id == cluster_note_of(member).id);
  });
  return rival == rows.end() ? nullptr : &*rival;
}

}  // namespace zraft::etcd
