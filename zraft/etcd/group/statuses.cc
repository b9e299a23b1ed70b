// SPDX-License-Identifier: Apache-2.0
//
// See statuses.h.
#include "zraft/etcd/group/statuses.h"

namespace zraft::etcd {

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
              "this result is larger than 32 MiB, and cannot be sent in parts: read fewer keys, in the order of the "
              "keys, or outside of a transaction"};
    case Why::has_alarm:
    case Why::no_space: return statuses::no_space;
    case Why::no_revisions: break;
  }
  return {Status::Code::internal, "the group cannot decode the request: upgrade zraft on all nodes"};
}

Status status_of(const Error& error) {
  switch (error.code) {
    // A request that is too large for etcd never reaches the group. So this is a limit of zraft, which the text names.
    case Code::too_large: return {Status::Code::invalid_argument, error.text};
    case Code::busy: return {Status::Code::resource_exhausted, statuses::too_many_requests.text + ": " + error.text};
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
