// SPDX-License-Identifier: Apache-2.0
//
// What a host does for a store with etcd's users (kv/accounts.h) when a request does not come from a node. While
// authentication is on, such a client is the user that the common name of its certificate names. The store decides:
//
//   reads and writes                  the host signs them, and the store checks them as it runs them
//   sessions, resumed watches         the host first asks the store whether this user may
//   snapshots, changes of members     the same, and they need the role `root`
//   the status, an upgrade            are open to everybody
//
// With TLS, only the nodes of its members count as nodes, because many certificates of clients are valid for servers.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "zraft/kv/accounts.h"
#include "zraft/net/wire.h"
#include "zraft/node/node.h"

namespace zraft::host {

// An upgrade only does what etcd does by itself when all members are new.
[[nodiscard]] bool is_open_to_all(const net::RequestBody& request);

// Whether the store takes this client at its word. `own_name`: of this host.
[[nodiscard]] bool is_trusted(node::Node& member, const node::Principal& client, const std::string& own_name);

// For other clients. Returns what ask_store() must confirm before the request is served. Errors: denied.
[[nodiscard]] Result<std::optional<kv::Needs>> sign_for_store(const node::StateUsage& store,
                                                              const node::Principal& client, net::RequestBody& request);

// Asks the state that this member has now, so it needs no leader. Errors: denied, and those of Node::query().
void ask_store(node::Node& member, const node::Principal& client, const kv::Needs& needs, Instant deadline,
               std::move_only_function<void(Result<>)> then);

}  // namespace zraft::host
