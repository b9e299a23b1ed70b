// SPDX-License-Identifier: Apache-2.0
//
// Converts requests of etcd clients to the operations of the store, and its results back. Also checks what etcd checks
// before it runs a request.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "zraft/etcd/messages/rpc.pb.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

namespace pb = ::etcdserverpb;

// Each returns a status that is not ok if the request is invalid.
[[nodiscard]] Status check(const pb::RangeRequest& request);
[[nodiscard]] Status check(const pb::PutRequest& request);
[[nodiscard]] Status check(const pb::DeleteRangeRequest& request);
// `operations_max` limits the list of comparisons and each of the two branches separately.
[[nodiscard]] Status check(const pb::TxnRequest& request, int operations_max);
// Returns the number of operations and comparisons in the transaction, including those of nested transactions.
[[nodiscard]] std::size_t operations_in(const pb::TxnRequest& request);

[[nodiscard]] kv::KeyRange range_of(const std::string& key, const std::string& range_end);
[[nodiscard]] kv::RangeOperation operation_of(const pb::RangeRequest& request);
[[nodiscard]] kv::PutOperation operation_of(const pb::PutRequest& request);
[[nodiscard]] kv::DeleteOperation operation_of(const pb::DeleteRangeRequest& request);
[[nodiscard]] kv::Txn operation_of(const pb::TxnRequest& request);

void fill(mvccpb::KeyValue& to, kv::MvccKeyValue&& from);
void fill(pb::RangeResponse& to, kv::RangeResult&& from);
void fill(pb::PutResponse& to, kv::PutResult&& from);
void fill(pb::DeleteRangeResponse& to, kv::DeleteResult&& from);
void fill(pb::TxnResponse& to, kv::TxnResult&& from);

}  // namespace zraft::etcd
