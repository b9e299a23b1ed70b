// SPDX-License-Identifier: Apache-2.0
//
// The rules by which the guard (guard.h) decides whether a client may send a request. rights_table.h says what each
// needs. Changes of the group `_roles` and of etcd's users need the role `admin`.
//
// The group's state machine names the keys. If it does not, a request needs the role for the whole group.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/kv/key_finder.h"
#include "zraft/net/wire.h"
#include "zraft/roles/rights_table.h"
#include "zraft/roles/roles.h"

namespace zraft::roles {

// `client`: for the text of the error. Requires: it is not null if it has limited rights. `keys`: of the group's state
// machine, or why it is unknown here. Errors: denied, loading (the roles are unknown), that of `keys` if they matter.
[[nodiscard]] Result<> check_access(const Rights& rights, const node::Principal* client,
                                    const net::RequestBody& request, const Result<KeyFinder>& keys = kv::key_finder());
[[nodiscard]] Result<> check_snapshot_access(const Rights& rights, const node::Principal* client);
// The same for a route or a call. If its need depends on keys, it passes only with a role for the whole group.
[[nodiscard]] Result<> check_right(const Rights& rights, const node::Principal* client, const Right& right,
                                   const std::string& group);
[[nodiscard]] const Right& right_of(const net::RequestBody& request);
[[nodiscard]] bool is_of_store(const Result<KeyFinder>& keys);  // the built-in one

// Checks that apply to everyone:
// - A write to the group `_roles` must be valid roles. The client that writes them must remain an admin. So there is
//   always an admin whose certificate exists.
// - The host of a new member must have a member of the group `_roles`. Otherwise it would not know the roles. For
//   ChangeMembers, see members_without_roles().
// `client` null: there is no TLS. Errors: bad_request.
[[nodiscard]] Result<> check_effect_on_roles(const KnownRoles& known, const node::Principal* client,
                                             const net::RequestBody& request);

// The members whose hosts have no member of the group `_roles`. The leader refuses those that are new in its group.
[[nodiscard]] std::vector<raft::Member> members_without_roles(const KnownRoles& known, const raft::Membership& wanted);
// A node that `wanted` drops from the group `_roles`, and whose name is not known to have roles of its own.
[[nodiscard]] std::optional<std::string> leaving_admin(const KnownRoles& known, const raft::Membership& wanted);
[[nodiscard]] Error has_no_roles(const raft::Member& member);
// Of the group in which the request starts a member. It is empty for other requests.
[[nodiscard]] const raft::Membership& membership_in(const net::RequestBody& request);
// The roles that a command for the group `_roles` writes. Errors: bad_request.
[[nodiscard]] Result<Roles> roles_in_command(BytesView bytes);

// Limits the request to the sessions of this client, unless it is an admin. Opened sessions belong to the client. A
// host may have set another client, for which it sends the request. `client` null: there is no TLS.
void sign(const Rights& rights, const node::Principal* client, net::RequestBody& request);
// The same whatever the roles are.
void limit_to_own_sessions(const node::Principal& client, net::RequestBody& request);
// Lifts that limit for an admin. Opened sessions still belong to the client.
void open_sessions_to_admin(const Rights& rights, net::RequestBody& request);

// The name of the group that the request is about; empty: none.
[[nodiscard]] const std::string& group_of(const net::RequestBody& request);
// The request for the audit log, for example: write "a" in the group kv.
[[nodiscard]] std::string describe(const net::RequestBody& request, const Result<KeyFinder>& keys = kv::key_finder());
// Whether the request writes keys.
[[nodiscard]] bool is_write(const net::RequestBody& request);
// The refusal of a net::SessionWrites.
[[nodiscard]] Error only_single_writes();
// Whether the request changes groups, members or roles.
[[nodiscard]] bool is_administrative(const net::RequestBody& request);

}  // namespace zraft::roles
