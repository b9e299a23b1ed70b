// SPDX-License-Identifier: Apache-2.0
//
// The bulk of a transaction is the keys that its ranges return, and the previous keys of its puts and deletions. The
// store refuses a transaction with too much bulk, and changes nothing. The transaction can then run without its bulk,
// which is read from the history afterwards.
//
// The history has the states before and after a transaction, but none between its operations. So if the bulk of an
// operation comes from such an intermediate state, the transaction must still return that bulk itself.
#pragma once

#include <cstddef>
#include <vector>

#include "zraft/kv/revisions.h"

namespace zraft::etcd {

// Returns a transaction that changes the store exactly as `request` does, but leaves out the bulk: the key-value pairs
// that its operations return. Pairs that cannot be read from the history later stay in the result.
[[nodiscard]] kv::Txn without_bulk(const kv::Txn& request);

// True if either branch may return more than a few key-value pairs. Operations on a single key count only if
// `counts_single_keys` is true.
[[nodiscard]] bool may_have_much_bulk(const kv::Txn& request, bool counts_single_keys = true);

// Returns a transaction that reads nothing, and only makes the store check a right: the right to read the previous
// values (`prev_kv`) that `request` asks for. The transaction is empty if `request` asks for no previous values.
[[nodiscard]] kv::Txn rights_for_previous(const kv::Txn& request);

// Returns the memory of all key-value pairs in a result.
[[nodiscard]] std::size_t bulk_bytes(const kv::TxnResult& result);
// Turns the result of `request` into that of without_bulk(request).
void drop_bulk(const kv::Txn& request, kv::TxnResult& result);

struct Bulk {
  kv::OperationResult* result = nullptr;  // the result from which the key-value pairs were left out
  kv::RangeOperation range = {};          // reads those pairs, at a fixed revision
};

// Lists the key-value pairs that are missing from `result`, as ranges to read, in the order of the operations.
// Requires: `result` is the result of without_bulk(request).
[[nodiscard]] std::vector<Bulk> missing_bulk(const kv::Txn& request, kv::TxnResult& result);

}  // namespace zraft::etcd
