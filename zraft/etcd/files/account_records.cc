// SPDX-License-Identifier: Apache-2.0
//
// See account_records.h.
#include "zraft/etcd/files/account_records.h"

#include <utility>

#include "zraft/base/base64.h"
#include "zraft/etcd/auth/passwords.h"
#include "zraft/etcd/auth_settings.h"
#include "zraft/etcd/messages/account_messages.h"

namespace zraft::etcd {
namespace {

// Converts a WAL request that sets a password into a change with the password's hash. If hashing fails, the hash is
// empty and the user cannot log in. The change is returned anyway, because etcd has applied it.
template <class Request>
std::optional<kv::ChangeAccounts> with_hash(const Request& request, bool may_be_empty) {
  const bool is_in_clear = (may_be_empty || !request.password().empty()) && request.hashedpassword().empty();
  std::optional<Bytes> hash = is_in_clear ? hash_password(request.password(), AuthSettings().bcrypt_cost).value_or("")
                                          : decode_base64(request.hashedpassword());
  return hash ? std::optional(change_of(request, std::move(*hash))) : std::nullopt;
}

}  // namespace

bool take_auth_record(kv::Accounts& to, BytesView key, BytesView value) {
  if (key == "authEnabled") to.is_on = value == "\1";
  if (key != "authRevision") return true;
  to.revision = bolt::number_at(value);
  return value.size() == sizeof to.revision;
}

bool take_user_record(kv::Accounts& to, BytesView value) {
  etcdfiles::User record;
  if (!record.ParseFromString(Bytes(value))) return false;
  kv::User& user = to.users.emplace_back();
  user.name = record.name();
  if (!record.options().no_password()) user.hash = record.hash();
  user.roles.assign(record.roles().begin(), record.roles().end());
  return true;
}

// Skips permissions of an unknown type, because they allow nothing in etcd.
bool take_role_record(kv::Accounts& to, BytesView value) {
  etcdfiles::Role record;
  if (!record.ParseFromString(Bytes(value))) return false;
  kv::Role& role = to.roles.emplace_back();
  role.name = record.name();
  for (const authpb::Permission& one : record.permissions()) {
    if (std::optional<kv::Permission> known = permission_of(one)) role.permissions.push_back(std::move(*known));
  }
  return true;
}

bolt::Buckets records_of(const kv::Accounts& accounts) {
  bolt::Buckets buckets;
  if (accounts.changes == 0) return buckets;
  buckets["auth"] = {{.key = "authEnabled", .value = Bytes(1, accounts.is_on ? '\1' : '\0')},
                     {.key = "authRevision", .value = {}}};
  bolt::append_number(buckets["auth"].back().value, accounts.revision);
  for (const kv::User& user : accounts.users) {
    etcdfiles::User record;
    record.set_name(user.name);
    record.set_hash(user.hash.value_or(""));
    record.mutable_roles()->Add(user.roles.begin(), user.roles.end());
    record.mutable_options()->set_no_password(!user.hash);
    buckets["authUsers"].push_back({.key = user.name, .value = record.SerializeAsString()});
  }
  for (const kv::Role& role : accounts.roles) {
    etcdfiles::Role record;
    record.set_name(role.name);
    for (const kv::Permission& one : role.permissions) fill(*record.add_permissions(), one);
    buckets["authRoles"].push_back({.key = role.name, .value = record.SerializeAsString()});
  }
  return buckets;
}

std::optional<kv::ChangeAccounts> account_change_in(const etcdfiles::Request& request) {
  if (request.has_auth_enable()) return change_of(request.auth_enable());
  if (request.has_auth_disable()) return change_of(request.auth_disable());
  if (request.has_user_add()) return with_hash(request.user_add(), !request.user_add().options().no_password());
  if (request.has_user_delete()) return change_of(request.user_delete());
  // After a change to the empty password, the user gets no hash and cannot log in. Only etcd 3.4 allows that login, and
  // the files do not prove that 3.4 wrote them.
  if (request.has_change_password()) return with_hash(request.change_password(), /*may_be_empty=*/false);
  if (request.has_grant_role()) return change_of(request.grant_role());
  if (request.has_revoke_role()) return change_of(request.revoke_role());
  if (request.has_role_add()) return change_of(request.role_add());
  if (request.has_role_delete()) return change_of(request.role_delete());
  if (request.has_grant_permission()) return change_of(request.grant_permission());
  if (request.has_revoke_permission()) return change_of(request.revoke_permission());
  return std::nullopt;
}

}  // namespace zraft::etcd
