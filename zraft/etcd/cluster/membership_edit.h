// SPDX-License-Identifier: Apache-2.0
//
// Makes one membership change at the leader. The leader accepts the change only if the membership from which it was
// computed is still current. Otherwise the change is computed again.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_client.h"
#include "zraft/etcd/cluster/member_changes.h"

namespace zraft::etcd {

struct MembershipEdit {
  std::string address = {};  // the address of a node that has a member of the group
  Instant deadline = {};
  // Computes the new membership. `was_sent`: true if an earlier attempt may already have been applied.
  std::function<Changed(const net::PeerStatus& leader, bool was_sent)> change = {};
  // Checks the client's permission, and passes the result to its argument. An error ends the edit. Called once, after
  // `change` has succeeded and before the new membership is sent. If null, everybody is allowed.
  std::function<void(MoveOnlyFunction<void(const Status&)>)> admit = {};
  net::Requesters requesters = {};
  // If `change` returns this error, the edit is retried for up to a second, but for at most half of the time until
  // `deadline`. After that, the edit fails with this error.
  std::optional<Status> transient_error = {};
};

// `done` gets the committed membership. Requires: the client outlives the loop's tasks, or the loop has stopped.
void edit_membership(node::Loop& loop, client::AsyncClient& client, MembershipEdit edit,
                     MoveOnlyFunction<void(Changed)> done);

}  // namespace zraft::etcd
