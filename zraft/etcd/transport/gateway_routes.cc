// SPDX-License-Identifier: Apache-2.0
//
// See gateway_routes.h.
#include "zraft/etcd/transport/gateway_routes.h"

#include <algorithm>
#include <array>
#include <functional>
#include <string>
#include <utility>

namespace zraft::etcd {
namespace {

using Route = std::pair<std::string_view, std::string_view>;

// Sorted by path.
constexpr auto routes = std::to_array<Route>({
    {"/v3/auth/authenticate", "/etcdserverpb.Auth/Authenticate"},
    {"/v3/auth/disable", "/etcdserverpb.Auth/AuthDisable"},
    {"/v3/auth/enable", "/etcdserverpb.Auth/AuthEnable"},
    {"/v3/auth/role/add", "/etcdserverpb.Auth/RoleAdd"},
    {"/v3/auth/role/delete", "/etcdserverpb.Auth/RoleDelete"},
    {"/v3/auth/role/get", "/etcdserverpb.Auth/RoleGet"},
    {"/v3/auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"},
    {"/v3/auth/role/list", "/etcdserverpb.Auth/RoleList"},
    {"/v3/auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"},
    {"/v3/auth/status", "/etcdserverpb.Auth/AuthStatus"},
    {"/v3/auth/user/add", "/etcdserverpb.Auth/UserAdd"},
    {"/v3/auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"},
    {"/v3/auth/user/delete", "/etcdserverpb.Auth/UserDelete"},
    {"/v3/auth/user/get", "/etcdserverpb.Auth/UserGet"},
    {"/v3/auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"},
    {"/v3/auth/user/list", "/etcdserverpb.Auth/UserList"},
    {"/v3/auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"},
    {"/v3/cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"},
    {"/v3/cluster/member/list", "/etcdserverpb.Cluster/MemberList"},
    {"/v3/cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"},
    {"/v3/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"},
    {"/v3/cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"},
    {"/v3/election/campaign", "/v3electionpb.Election/Campaign"},
    {"/v3/election/leader", "/v3electionpb.Election/Leader"},
    {"/v3/election/observe", "/v3electionpb.Election/Observe"},
    {"/v3/election/proclaim", "/v3electionpb.Election/Proclaim"},
    {"/v3/election/resign", "/v3electionpb.Election/Resign"},
    {"/v3/kv/compaction", "/etcdserverpb.KV/Compact"},
    {"/v3/kv/deleterange", "/etcdserverpb.KV/DeleteRange"},
    {"/v3/kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"/v3/kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/v3/kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"/v3/kv/put", "/etcdserverpb.KV/Put"},
    {"/v3/kv/range", "/etcdserverpb.KV/Range"},
    {"/v3/kv/txn", "/etcdserverpb.KV/Txn"},
    {"/v3/lease/grant", "/etcdserverpb.Lease/LeaseGrant"},
    {"/v3/lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"},
    {"/v3/lease/leases", "/etcdserverpb.Lease/LeaseLeases"},
    {"/v3/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"},
    {"/v3/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"},
    {"/v3/lock/lock", "/v3lockpb.Lock/Lock"},
    {"/v3/lock/unlock", "/v3lockpb.Lock/Unlock"},
    {"/v3/maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"},
    {"/v3/maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"},
    {"/v3/maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"},
    {"/v3/maintenance/hash", "/etcdserverpb.Maintenance/Hash"},
    {"/v3/maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"},
    {"/v3/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"},
    {"/v3/maintenance/status", "/etcdserverpb.Maintenance/Status"},
    {"/v3/maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"},
    {"/v3/watch", "/etcdserverpb.Watch/Watch"},
});
static_assert(std::ranges::is_sorted(routes, std::less{}, &Route::first));

}  // namespace

std::optional<std::string_view> method_of_path(std::string_view path) {
  constexpr std::string_view earlier = "/v3beta/";  // the path prefix of etcd 3.3
  const std::string now =
      path.starts_with(earlier) ? "/v3/" + std::string(path.substr(earlier.size())) : std::string(path);
  const auto found = std::ranges::lower_bound(routes, std::string_view(now), std::less{}, &Route::first);
  if (found == routes.end() || found->first != now) return std::nullopt;
  return found->second;
}

int http_status_of(Status::Code code) {
  switch (code) {
    case Status::Code::ok: return 200;
    case Status::Code::invalid_argument:
    case Status::Code::failed_precondition:
    case Status::Code::out_of_range: return 400;
    case Status::Code::unauthenticated: return 401;
    case Status::Code::permission_denied: return 403;
    case Status::Code::not_found: return 404;
    case Status::Code::already_exists:
    case Status::Code::aborted: return 409;
    case Status::Code::resource_exhausted: return 429;
    case Status::Code::cancelled: return 499;
    case Status::Code::unimplemented: return 501;
    case Status::Code::unavailable: return 503;
    case Status::Code::deadline_exceeded: return 504;
    case Status::Code::unknown:
    case Status::Code::internal:
    case Status::Code::data_loss: break;
  }
  return 500;
}

}  // namespace zraft::etcd
