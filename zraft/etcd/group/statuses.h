// SPDX-License-Identifier: Apache-2.0
//
// The status codes and texts with which calls end. They match etcd's, because clients compare them.
#pragma once

#include "zraft/base/result.h"
#include "zraft/etcd/group/answers.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

namespace statuses {

inline const Status no_key{Status::Code::invalid_argument, "etcdserver: key is not provided"};
inline const Status key_not_found{Status::Code::invalid_argument, "etcdserver: key not found"};
inline const Status value_provided{Status::Code::invalid_argument, "etcdserver: value is provided"};
inline const Status lease_provided{Status::Code::invalid_argument, "etcdserver: lease is provided"};
inline const Status too_many_operations{Status::Code::invalid_argument,
                                        "etcdserver: too many operations in txn request"};
inline const Status duplicate_key{Status::Code::invalid_argument, "etcdserver: duplicate key given in txn request"};
inline const Status invalid_sort_option{Status::Code::invalid_argument, "etcdserver: invalid sort option"};
inline const Status compacted{Status::Code::out_of_range, "etcdserver: mvcc: required revision has been compacted"};
inline const Status future_revision{Status::Code::out_of_range,
                                    "etcdserver: mvcc: required revision is a future revision"};
inline const Status lease_not_found{Status::Code::not_found, "etcdserver: requested lease not found"};
inline const Status lease_exists{Status::Code::failed_precondition, "etcdserver: lease already exists"};
inline const Status lease_too_long{Status::Code::out_of_range, "etcdserver: too large lease TTL"};
inline const Status too_many_requests{Status::Code::resource_exhausted, "etcdserver: too many requests"};
inline const Status no_space{Status::Code::resource_exhausted, "etcdserver: mvcc: database space exceeded"};
inline const Status not_leader{Status::Code::failed_precondition, "etcdserver: not leader"};
inline const Status bad_target{Status::Code::failed_precondition, "etcdserver: bad leader transferee"};
inline const Status peer_url_exists{Status::Code::failed_precondition, "etcdserver: Peer URLs already exists"};
inline const Status not_enough_started{Status::Code::failed_precondition,
                                       "etcdserver: re-configuration failed due to not enough started members"};
inline const Status bad_urls{Status::Code::invalid_argument, "etcdserver: given member URLs are invalid"};
inline const Status member_not_found{Status::Code::not_found, "etcdserver: member not found"};
inline const Status not_learner{Status::Code::failed_precondition, "etcdserver: can only promote a learner member"};
inline const Status learner_not_ready{Status::Code::failed_precondition,
                                      "etcdserver: can only promote a learner member which is in sync with leader"};
inline const Status too_many_learners{Status::Code::failed_precondition,
                                      "etcdserver: too many learner members in cluster"};
inline const Status unhealthy{Status::Code::unavailable, "etcdserver: unhealthy cluster"};
inline const Status timed_out{Status::Code::unavailable, "etcdserver: request timed out"};

}  // namespace statuses

[[nodiscard]] Status status_of(const kv::Refusal& refusal);
[[nodiscard]] Status status_of(kv::Denial denial);
// Returns the status for a request that the group did not answer.
[[nodiscard]] Status status_of(const Error& error);
// True if the request was denied, by etcd's authentication or by zraft's roles.
[[nodiscard]] inline bool is_denial(const Status& why) {
  return why.denial || why.code == Status::Code::permission_denied;
}

}  // namespace zraft::etcd
