// SPDX-License-Identifier: Apache-2.0
//
// How a host admits requests that do not come from a node, for a store with etcd's users (kv/accounts.h). While
// authentication is on, the common name of the client's certificate is the user. The store decides:
//
//   reads and writes                  the host signs them, and the store checks them as it runs them
//   sessions, resumed watches         the host first asks the store whether this user may
//   snapshots, changes of members     the same, and they need the role `root`
//   the status, an upgrade            are open to everybody
//
// With TLS, only the nodes of the group's members count as nodes, because many client certificates also suit servers.
#pragma once

#include <optional>
#include <string>

#include "zraft/base/move_only_function.h"
#include "zraft/kv/accounts.h"
#include "zraft/kv/store.h"
#include "zraft/net/wire.h"
#include "zraft/node/node.h"

namespace zraft::host {

// True if the request needs no user.
[[nodiscard]] bool is_open_to_all(const net::RequestBody& request);

// True if the member would answer the request from its own state, without asking a leader.
[[nodiscard]] bool is_local_read(const net::RequestBody& request);
[[nodiscard]] Error unknown_users();  // the refusal while Group::knows_users() is false

// True if this client's certificate is that of the member's node.
[[nodiscard]] bool is_node_of(const raft::Member& member, const node::Principal& client);

// True if the store accepts the caller that this client names in a message. `own_name`: the name of this host.
[[nodiscard]] bool is_trusted(const kv::StoreUsage& store, const raft::Membership& members,
                              const node::Principal& client, const std::string& own_name);

// For untrusted clients. Returns the rights that ask_store() must confirm before the request is served. Errors: denied.
[[nodiscard]] Result<std::optional<kv::Needs>> sign_for_store(const kv::StoreUsage& store,
                                                              const node::Principal& client, net::RequestBody& request);

// Checks `needs` against this member's current state, so no leader is needed. Errors: denied, those of Node::query().
// The member calls `then`, which therefore must not destroy it.
void ask_store(node::Node& member, const node::Principal& client, const kv::Needs& needs, Instant deadline,
               MoveOnlyFunction<void(Result<>)> then);

}  // namespace zraft::host
