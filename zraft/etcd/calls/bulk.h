// SPDX-License-Identifier: Apache-2.0
//
// The bulk of a transaction: the keys of its ranges, and the previous keys of its puts and deletions. The store refuses
// a transaction with too much of it, and changes nothing. The transaction can then run without its bulk, which is read
// from the history afterwards.
//
// The history has the state before a transaction and the state after it, but none between its operations. So an
// operation keeps its bulk if it needs such a state. A range that is sorted by value keeps it too.
#pragma once

#include <vector>

#include "zraft/kv/revisions.h"

namespace zraft::etcd {

// Changes the store exactly as `request` does.
[[nodiscard]] kv::Txn without_bulk(const kv::Txn& request);

struct Bulk {
  kv::OperationResult* result = nullptr;  // which lacks it
  kv::RangeOperation range = {};          // reads it, at a fixed revision
};

// `result`: that of without_bulk(request). The list is in the order of the results.
[[nodiscard]] std::vector<Bulk> missing_bulk(const kv::Txn& request, kv::TxnResult& result);

}  // namespace zraft::etcd
