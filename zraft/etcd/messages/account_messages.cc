// SPDX-License-Identifier: Apache-2.0
//
// See account_messages.h.
#include "zraft/etcd/messages/account_messages.h"

#include <utility>

namespace zraft::etcd {

namespace pb = ::etcdserverpb;

static_assert(static_cast<int>(kv::Permission::Type::read) == authpb::Permission::READ &&
              static_cast<int>(kv::Permission::Type::write) == authpb::Permission::WRITE &&
              static_cast<int>(kv::Permission::Type::read_write) == authpb::Permission::READWRITE);

std::optional<kv::Permission> permission_of(const authpb::Permission& permission) {
  if (!authpb::Permission::Type_IsValid(permission.permtype())) return std::nullopt;
  return kv::Permission{.type = static_cast<kv::Permission::Type>(permission.permtype()),
                        .keys = {.key = permission.key(), .end = permission.range_end()}};
}

void fill(authpb::Permission& to, const kv::Permission& permission) {
  to.set_permtype(static_cast<authpb::Permission::Type>(permission.type));
  to.set_key(permission.keys.key);
  to.set_range_end(permission.keys.end);
}

kv::ChangeAccounts change_of(const pb::AuthEnableRequest& /*request*/) { return {kv::SetAuthentication{true}}; }
kv::ChangeAccounts change_of(const pb::AuthDisableRequest& /*request*/) { return {kv::SetAuthentication{false}}; }
kv::ChangeAccounts change_of(const pb::AuthUserDeleteRequest& request) { return {kv::DeleteUser{request.name()}}; }
kv::ChangeAccounts change_of(const pb::AuthRoleAddRequest& request) { return {kv::AddRole{request.name()}}; }
kv::ChangeAccounts change_of(const pb::AuthRoleDeleteRequest& request) { return {kv::DeleteRole{request.role()}}; }

kv::ChangeAccounts change_of(const pb::AuthUserGrantRoleRequest& request) {
  return {kv::GrantRole{.user = request.user(), .role = request.role()}};
}

kv::ChangeAccounts change_of(const pb::AuthUserRevokeRoleRequest& request) {
  return {kv::RevokeRole{.user = request.name(), .role = request.role()}};
}

kv::ChangeAccounts change_of(const pb::AuthRoleGrantPermissionRequest& request) {
  return {kv::GrantPermission{request.name(), permission_of(request.perm()).value_or(kv::Permission())}};
}

kv::ChangeAccounts change_of(const pb::AuthRoleRevokePermissionRequest& request) {
  return {kv::RevokePermission{.role = request.role(), .keys = {.key = request.key(), .end = request.range_end()}}};
}

kv::ChangeAccounts change_of(const pb::AuthUserAddRequest& request, Bytes hash) {
  kv::AddUser added{.user = request.name()};
  if (!request.options().no_password()) added.hash = std::move(hash);
  return {std::move(added)};
}

kv::ChangeAccounts change_of(const pb::AuthUserChangePasswordRequest& request, Bytes hash) {
  return {kv::SetPassword{.user = request.name(), .hash = std::move(hash)}};
}

}  // namespace zraft::etcd
