// SPDX-License-Identifier: Apache-2.0
//
// See statuses.h.
#include "zraft/etcd/group/statuses.h"

#include <string>
#include <utility>

namespace zraft::etcd {
namespace {

std::pair<Status::Code, const char*> words_of(kv::Denial denial) {
  using enum kv::Denial;
  constexpr Status::Code argument = Status::Code::invalid_argument;
  constexpr Status::Code state = Status::Code::failed_precondition;
  switch (denial) {
    case no_user: return {argument, "user name is empty"};
    case invalid_token: return {Status::Code::unauthenticated, "invalid auth token"};
    case old_revision: return {argument, "revision of auth store is old"};
    case foreign_lease:
    case no_permission: return {Status::Code::permission_denied, "permission denied"};
    case wrong_password: return {argument, "authentication failed, invalid user ID or password"};
    case authentication_is_off: return {state, "authentication is not enabled"};
    case user_exists: return {state, "user name already exists"};
    case user_not_found: return {state, "user name not found"};
    case role_exists: return {state, "role name already exists"};
    case role_not_found: return {state, "role name not found"};
    case no_role_name: return {argument, "role name is empty"};
    case role_not_granted: return {state, "role is not granted to the user"};
    case permission_not_granted: return {state, "permission is not granted to the role"};
    case no_root_user: return {state, "root user does not exist"};
    case no_root_role: return {state, "root user does not have root role"};
    case invalid_change: return {argument, "invalid auth management"};
    case too_large: break;
  }
  return {argument, "a name has at most 1000 bytes, and all users and roles 16 MiB: shorten it, or delete some"};
}

}  // namespace

Status status_of(kv::Denial denial) {
  const auto [code, text] = words_of(denial);
  return {.code = code, .text = std::string("etcdserver: ") + text, .denial = denial};
}

Status status_of(const kv::Refusal& refusal) {
  using Why = kv::Refusal::Why;
  switch (refusal.why) {
    case Why::key_not_found: return statuses::key_not_found;
    case Why::lease_not_found: return statuses::lease_not_found;
    case Why::lease_exists: return statuses::lease_exists;
    case Why::compacted: return statuses::compacted;
    case Why::future_revision: return statuses::future_revision;
    case Why::too_many_leases: return statuses::too_many_requests;
    case Why::result_too_large:
      return {Status::Code::resource_exhausted,
              "this result is larger than 32 MiB, or than the memory allows, and cannot be sent in parts: read fewer "
              "keys, in the order of the keys, or outside of a transaction"};
    case Why::has_alarm:
    case Why::no_space: return statuses::no_space;
    case Why::no_revisions: break;
  }
  return {Status::Code::internal, "the group cannot decode the request: upgrade zraft on all nodes"};
}

Status status_of(const Error& error) {
  switch (error.code) {
    // A request above etcd's size limit never reaches the group. So this error comes from a zraft limit, and its text
    // names that limit.
    case Code::too_large: return {Status::Code::invalid_argument, error.text};
    case Code::busy: return {Status::Code::resource_exhausted, statuses::too_many_requests.text + ": " + error.text};
    case Code::no_space: return statuses::no_space;
    case Code::denied: return {Status::Code::permission_denied, "etcdserver: permission denied"};
    case Code::bad_request: return {Status::Code::invalid_argument, error.text};
    case Code::unsupported: return {Status::Code::unimplemented, error.text};
    case Code::corrupt: return {Status::Code::data_loss, error.text};
    case Code::cancelled: return {Status::Code::cancelled, error.text};
    case Code::timeout:
    case Code::timeout_unknown_outcome:
    case Code::all_failed: return statuses::timed_out;
    default: return {Status::Code::unavailable, error.text};
  }
}

}  // namespace zraft::etcd
