// SPDX-License-Identifier: Apache-2.0
//
// Gives the guard (roles/guard.h) the roles that the RoleTracker knows, and lets a request wait while the other nodes
// are asked for them. All methods run on the loop of the host.
#pragma once

#include "zraft/host/access/role_members.h"
#include "zraft/host/access/role_tracker.h"
#include "zraft/roles/role_followers.h"

namespace zraft::host {

class Access {
 public:
  Access(const HostParts& parts, const Formations& formations);

  [[nodiscard]] RoleTracker& role_tracker() { return role_tracker_; }
  [[nodiscard]] RoleMembers& members() { return members_; }
  // The listener is called after each change of the roles, until it returns false.
  void listen(std::function<bool(const roles::HasLost&)> listener) { listeners_.push_back(std::move(listener)); }

  // admit() checks that the access roles allow the caller to make a request that concerns no keys, and passes the
  // result to `then`. If this node must first ask the other nodes for the roles, the request waits for their answers.
  // Failing with `loading` instead would not work, because clients would not retry the request.
  using Admitted = MoveOnlyFunction<void(Result<net::Request>)>;
  void admit(net::Request request, const roles::Caller& caller, Admitted then, bool has_waited = false);

 private:
  void on_roles_changed(const roles::KnownRoles& before);

  HostContext& host_;
  std::vector<std::function<bool(const roles::HasLost&)>> listeners_;
  RoleTracker role_tracker_;
  RoleMembers members_;
};

}  // namespace zraft::host
