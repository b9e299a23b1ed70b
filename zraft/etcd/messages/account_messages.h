// SPDX-License-Identifier: Apache-2.0
//
// Translates etcd's messages about users and roles to those of the store, and back. Both the Auth calls and the import
// from etcd use these functions.
#pragma once

#include <optional>

#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/kv/accounts.h"

namespace zraft::etcd {

// Returns nothing if the type of the permission is unknown.
[[nodiscard]] std::optional<kv::Permission> permission_of(const authpb::Permission& permission);
void fill(authpb::Permission& to, const kv::Permission& permission);

[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthEnableRequest& request);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthDisableRequest& request);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthUserDeleteRequest& request);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthUserGrantRoleRequest& request);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthUserRevokeRoleRequest& request);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthRoleAddRequest& request);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthRoleDeleteRequest& request);
// If the request has no valid permission, the store will refuse the returned change.
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthRoleGrantPermissionRequest& request);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthRoleRevokePermissionRequest& request);
// `hash`: the hash of the password in the request.
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthUserAddRequest& request, Bytes hash);
[[nodiscard]] kv::ChangeAccounts change_of(const etcdserverpb::AuthUserChangePasswordRequest& request, Bytes hash);

}  // namespace zraft::etcd
