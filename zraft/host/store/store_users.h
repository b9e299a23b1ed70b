// SPDX-License-Identifier: Apache-2.0
//
// How a host admits requests that do not come from a node, for a store with etcd's users (kv/accounts.h). While
// authentication is on, the common name of the client's certificate is the user. The store decides:
//
//   reads and writes                  the host signs them, and the store checks them as it runs them
//   sessions, resumed watches         the host first asks the store whether this user has the right
//   snapshots, changes of members     the host first asks the store whether this user has the role `root`
//   the status, an upgrade            open to everybody
//
// With TLS, only the nodes of the group's members count as nodes, because many client certificates also suit servers.
#pragma once

#include <string>

#include "zraft/host/machine_rules.h"

namespace zraft::host {

// True if a command in this request may take a right away from a client.
[[nodiscard]] bool may_restrict_users(const net::RequestBody& request);
// Lets the request use only leases whose keys all lie within `prefixes`, by setting kv::Caller::lease_keys.
// Requires: the request has a command or a query.
void sign_lease_keys(const std::vector<kv::KeyPrefix>& prefixes, net::RequestBody& request);
// Removes the key prefixes in kv::Caller::lease_keys from the request, and returns these prefixes.
[[nodiscard]] std::vector<kv::KeyPrefix> take_lease_keys(net::RequestBody& request);
// Returns an error if the reply says that the store has denied the use of a lease.
// Requires: the request has passed StoreUsers::limit_leases().
[[nodiscard]] Result<> verdict_on_leases(const net::Reply& reply, bool is_write);

class StoreUsers {
 public:
  // Requires: `member` and `usage` outlive this object. The caller keeps `usage` up to date with the store.
  StoreUsers(node::Node& member, const kv::StoreUsage& usage, std::string host_name);

  // These implement limit_leases(), admit() and admit_admin() of MachineRules.
  [[nodiscard]] Result<MachineRules::Check> limit_leases(const std::vector<kv::KeyPrefix>& prefixes,
                                                         raft::Version version, net::RequestBody& request);
  [[nodiscard]] Result<MachineRules::Check> admit(const node::Principal* sender, net::RequestBody& request);
  [[nodiscard]] Result<MachineRules::Check> admit_root(const node::Principal& sender);
  // False until the store has applied all changes of users that were in the log when the member started.
  [[nodiscard]] bool are_known() const;
  // Call with the leader's reply to a forwarded write that may take rights away. check_restrictions() then fails with
  // `loading` until this member has applied that write. This keeps the member from authorizing reads with old rights.
  void note_restriction(const net::Reply& reply);
  [[nodiscard]] Result<> check_restrictions() const;

 private:
  // True if `client` may send messages in the name of any user. That holds for this node and for the nodes of the
  // group's members. It holds for every client if the store does not support users.
  [[nodiscard]] bool trusts(const node::Principal& client) const;
  // True if the member may have only the beginning of the group's log. It may then not know yet that users exist.
  [[nodiscard]] bool is_joining() const;

  node::Node& member_;
  const kv::StoreUsage& usage_;
  const std::string host_name_;
  // The index of the last change of users that was in the log, but not applied, when the member started.
  raft::Index last_change_;
  raft::Index restricted_at_;
};

}  // namespace zraft::host
