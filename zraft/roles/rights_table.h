// SPDX-License-Identifier: Apache-2.0
//
// The rights that each message, HTTP route and gRPC call needs. A request must meet two requirements: it needs the
// zraft role (roles.h) once any role is set, and the etcd user while etcd's authentication is on.
//
// A message without a row does not compile (access.cc). A route or a call without a row stops its port from starting,
// so every test of that port fails. test/host/roles_test.cc generates docs/rights.md from this table, and the suite
// test/suites/careless tests the rows of that page.
#pragma once

#include <cstdint>
#include <string_view>

#include "zraft/base/check.h"

namespace zraft::roles {

// The zraft role that a request needs. The values up to `write_part` depend on the request's content, such as its keys,
// and are checked when the request reaches the group. The port checks the later values, before the handler runs.
enum class Need : std::uint8_t {
  nothing,
  read_keys,
  // The role `write` for the keys that the request changes, and for the keys attached to each lease that the request
  // names. The role `read` for the keys in the request's conditions.
  write_keys,
  write_part,  // `write` for at least some keys of the group; allows only the client's own sessions
  read_group,
  write_group,
  read_all,  // `read` for all groups
  // The role `admin`, for a request about this node's own member of a group. Unlike with Need::admin, the request is
  // allowed even while `_roles`, the group that stores the roles, has no leader.
  repair,
  admin,
};
[[nodiscard]] constexpr bool is_checked_by_port(Need need) { return need > Need::write_part; }

enum class User : std::uint8_t {
  nobody,
  any,
  permitted,    // a user with a permission for the keys
  own_or_root,  // root, or a user who asks about itself or its own roles
  root,
  refused,  // always refused while authentication is on, because the port does not support users
};

enum class Port : std::uint8_t { listen, admin, etcd };

struct Right {  // NOLINT(clang-analyzer-optin.performance.Padding): in the order in which a row is read
  Port port;
  std::string_view name;
  Need need;
  User user;
};

inline constexpr Right rights_table[] = {
    {Port::listen, "GetStatus", Need::nothing, User::nobody},
    {Port::listen, "GetNodeStatus", Need::nothing, User::nobody},
    {Port::listen, "AwaitStatus", Need::nothing, User::nobody},
    {Port::listen, "CancelWatch", Need::nothing, User::nobody},
    {Port::listen, "Query", Need::read_keys, User::permitted},
    {Port::listen, "QueryChanges", Need::read_keys, User::permitted},
    {Port::listen, "Watch", Need::read_keys, User::permitted},
    {Port::listen, "Propose", Need::write_keys, User::permitted},
    {Port::listen, "SessionWrite", Need::write_keys, User::permitted},
    {Port::listen, "SessionWrites", Need::write_keys, User::permitted},
    {Port::listen, "OpenSession", Need::write_part, User::any},
    {Port::listen, "KeepAlive", Need::write_part, User::any},
    {Port::listen, "CloseSession", Need::write_part, User::any},
    {Port::listen, "SaveSnapshot", Need::read_group, User::root},
    {Port::listen, "FetchSnapshot", Need::read_all, User::root},
    {Port::listen, "ReadLog", Need::read_all, User::root},
    {Port::listen, "CheckPeer", Need::repair, User::root},
    {Port::listen, "StartPeer", Need::repair, User::root},
    {Port::listen, "UndoPeer", Need::repair, User::root},
    {Port::listen, "DestroyPeer", Need::repair, User::root},
    {Port::listen, "RestorePeer", Need::repair, User::root},
    {Port::listen, "EnsureGroup", Need::repair, User::root},
    {Port::listen, "ChangeMembers", Need::admin, User::root},
    {Port::listen, "TransferLeadership", Need::admin, User::root},
    // PauseSpare needs no etcd user, because it concerns no key-value store.
    {Port::listen, "PauseSpare", Need::admin, User::nobody},
    // UpgradeGroup needs no etcd user, because etcd itself upgrades without one once all members run the new version.
    {Port::listen, "UpgradeGroup", Need::admin, User::nobody},

    {Port::admin, "GET /", Need::nothing, User::nobody},
    {Port::admin, "GET /livez", Need::nothing, User::nobody},
    {Port::admin, "GET /readyz", Need::nothing, User::nobody},
    {Port::admin, "GET /version", Need::nothing, User::nobody},
    {Port::admin, "GET /status", Need::nothing, User::nobody},
    {Port::admin, "GET /cluster", Need::nothing, User::nobody},
    {Port::admin, "GET /overview", Need::nothing, User::nobody},
    {Port::admin, "GET /why", Need::nothing, User::nobody},
    {Port::admin, "GET /metrics", Need::nothing, User::nobody},
    {Port::admin, "GET /v1/sessions", Need::nothing, User::nobody},
    {Port::admin, "GET /log", Need::read_all, User::nobody},
    {Port::admin, "GET /v1/kv", Need::read_keys, User::refused},
    {Port::admin, "GET /v1/kv/", Need::read_keys, User::refused},
    {Port::admin, "GET /v1/kv/KEY", Need::read_keys, User::refused},
    {Port::admin, "GET /v1/watch", Need::read_keys, User::refused},
    {Port::admin, "GET /v1/locks/NAME", Need::read_keys, User::refused},
    {Port::admin, "PUT /v1/kv/KEY", Need::write_keys, User::refused},
    {Port::admin, "DELETE /v1/kv/KEY", Need::write_keys, User::refused},
    {Port::admin, "POST /v1/txn", Need::write_keys, User::refused},
    {Port::admin, "POST /v1/locks/NAME", Need::write_keys, User::refused},
    {Port::admin, "DELETE /v1/locks/NAME", Need::write_keys, User::refused},
    {Port::admin, "POST /v1/sessions", Need::write_part, User::refused},
    {Port::admin, "PUT /v1/sessions/ID", Need::write_part, User::refused},
    {Port::admin, "DELETE /v1/sessions/ID", Need::write_part, User::refused},
    {Port::admin, "POST /v1/groups/NAME/members", Need::admin, User::refused},
    {Port::admin, "POST /v1/groups/NAME/leader", Need::admin, User::refused},

    {Port::etcd, "Health/Check", Need::nothing, User::nobody},
    {Port::etcd, "Health/List", Need::nothing, User::nobody},
    {Port::etcd, "Health/Watch", Need::nothing, User::nobody},
    {Port::etcd, "Auth/Authenticate", Need::nothing, User::nobody},
    {Port::etcd, "Auth/AuthStatus", Need::nothing, User::nobody},
    {Port::etcd, "Cluster/MemberList", Need::nothing, User::any},
    {Port::etcd, "Maintenance/Status", Need::nothing, User::any},
    {Port::etcd, "Maintenance/Alarm GET", Need::nothing, User::any},
    {Port::etcd, "KV/Range", Need::read_keys, User::permitted},
    {Port::etcd, "KV/RangeStream", Need::read_keys, User::permitted},
    {Port::etcd, "Watch/Watch", Need::read_keys, User::permitted},
    {Port::etcd, "Election/Leader", Need::read_keys, User::permitted},
    {Port::etcd, "Election/Observe", Need::read_keys, User::permitted},
    {Port::etcd, "Lease/LeaseTimeToLive", Need::read_keys, User::permitted},
    {Port::etcd, "KV/Put", Need::write_keys, User::permitted},
    {Port::etcd, "KV/DeleteRange", Need::write_keys, User::permitted},
    {Port::etcd, "KV/Txn", Need::write_keys, User::permitted},
    {Port::etcd, "Lock/Lock", Need::write_keys, User::permitted},
    {Port::etcd, "Lock/Unlock", Need::write_keys, User::permitted},
    {Port::etcd, "Election/Campaign", Need::write_keys, User::permitted},
    {Port::etcd, "Election/Proclaim", Need::write_keys, User::permitted},
    {Port::etcd, "Election/Resign", Need::write_keys, User::permitted},
    {Port::etcd, "Lease/LeaseKeepAlive", Need::write_keys, User::permitted},
    {Port::etcd, "Lease/LeaseRevoke", Need::write_keys, User::permitted},
    {Port::etcd, "Lease/LeaseGrant", Need::write_part, User::any},
    {Port::etcd, "Lease/LeaseLeases", Need::read_group, User::permitted},
    {Port::etcd, "Auth/UserGet", Need::read_group, User::own_or_root},
    {Port::etcd, "Auth/RoleGet", Need::read_group, User::own_or_root},
    {Port::etcd, "Auth/UserList", Need::read_group, User::root},
    {Port::etcd, "Auth/RoleList", Need::read_group, User::root},
    {Port::etcd, "Maintenance/Snapshot", Need::read_group, User::root},
    {Port::etcd, "Maintenance/Hash", Need::read_group, User::root},
    {Port::etcd, "Maintenance/HashKV", Need::read_group, User::root},
    // Defragment needs the same rights as SaveSnapshot, because it is implemented as that request.
    {Port::etcd, "Maintenance/Defragment", Need::read_group, User::root},
    {Port::etcd, "KV/Compact", Need::write_group, User::root},
    {Port::etcd, "Maintenance/Alarm", Need::write_group, User::root},
    {Port::etcd, "Maintenance/Downgrade", Need::admin, User::root},
    {Port::etcd, "Maintenance/MoveLeader", Need::admin, User::root},
    {Port::etcd, "Cluster/MemberAdd", Need::admin, User::root},
    {Port::etcd, "Cluster/MemberRemove", Need::admin, User::root},
    {Port::etcd, "Cluster/MemberUpdate", Need::admin, User::root},
    {Port::etcd, "Cluster/MemberPromote", Need::admin, User::root},
    {Port::etcd, "Auth/AuthEnable", Need::admin, User::root},
    {Port::etcd, "Auth/AuthDisable", Need::admin, User::root},
    {Port::etcd, "Auth/UserAdd", Need::admin, User::root},
    {Port::etcd, "Auth/UserDelete", Need::admin, User::root},
    {Port::etcd, "Auth/UserChangePassword", Need::admin, User::root},
    {Port::etcd, "Auth/UserGrantRole", Need::admin, User::root},
    {Port::etcd, "Auth/UserRevokeRole", Need::admin, User::root},
    {Port::etcd, "Auth/RoleAdd", Need::admin, User::root},
    {Port::etcd, "Auth/RoleDelete", Need::admin, User::root},
    {Port::etcd, "Auth/RoleGrantPermission", Need::admin, User::root},
    {Port::etcd, "Auth/RoleRevokePermission", Need::admin, User::root},
};

// Returns the row with this port and name. Requires: the row exists, so the name must not come from a client.
[[nodiscard]] constexpr const Right& right_of(Port port, std::string_view name) {
  for (const Right& row : rights_table) {
    if (row.port == port && row.name == name) return row;
  }
  UNREACHABLE("a message, route or call has no row in roles/rights_table.h");
}

}  // namespace zraft::roles
