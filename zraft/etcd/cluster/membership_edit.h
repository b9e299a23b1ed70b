// SPDX-License-Identifier: Apache-2.0
//
// Makes one change of the members at the leader. The leader takes it only if the membership is still the one from which
// it was computed. Otherwise it is computed again.
#pragma once

#include <functional>
#include <string>

#include "zraft/client/async_client.h"
#include "zraft/etcd/cluster/member_changes.h"

namespace zraft::etcd {

struct MembershipEdit {
  std::string address = {};  // of a node that has a member of the group
  Instant deadline = {};
  // `was_sent`: an earlier result may have been applied.
  std::function<Changed(const net::PeerStatus& leader, bool was_sent)> change = {};
};

// `done` gets the committed membership. Requires: the client outlives the loop's tasks, or the loop has stopped.
void edit_membership(node::Loop& loop, client::AsyncClient& client, MembershipEdit edit,
                     std::move_only_function<void(Changed)> done);

}  // namespace zraft::etcd
