// SPDX-License-Identifier: Apache-2.0
//
// See recovery_check.h.
#include "zraft/client/recovery_check.h"

#include <utility>

#include "zraft/client/client.h"
#include "zraft/client/copy_gate.h"
#include "zraft/client/status_rows.h"

namespace zraft::client {

Result<> ask_before_recovery(const net::PeerStatus& copy, const std::vector<raft::NodeId>& stopped, Settings settings,
                             Duration timeout) {
  settings.group = copy.group;
  for (const raft::Member& member : copy.membership.members) {
    const auto peer = net::parse_peer(member.peer);
    if (peer && member.id != copy.self) settings.hosts.push_back(peer->address);
  }
  if (settings.hosts.empty()) return {};
  const auto client = Client::connect(std::move(settings));
  if (!client) return fail(client);
  const std::vector<MemberStatus> rows = (*client)->status(timeout);
  if (Result<> may = check_recovery(copy, stopped, statuses_in(rows)); !may) return may;
  for (const MemberStatus& row : rows) {
    if (row.error.code == Code::ok || row.error.code == Code::not_found || is_absent(row.error)) continue;
    return fail(Code::conflict, "the node at " + row.address + " runs, but does not tell what it has of " + copy.group +
                                    " (" + row.error.text + "). Stop it, or give the certificates that it needs");
  }
  return {};
}

}  // namespace zraft::client
