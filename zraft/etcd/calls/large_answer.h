// SPDX-License-Identifier: Apache-2.0
//
// Builds large answers while their client reads them. A gRPC message begins with its length, so the bulk (bulk.h) is
// read twice, from one HeldState: the first pass adds up its size, and the second pass sends it. If memory allows, the
// first pass caches the encoded pages, and the second pass reads nothing.
//
// The store returns pages only in key order. For any other order, the first pass keeps each key with the field that it
// is sorted by, and the second pass reads the keys one by one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "zraft/etcd/calls/paged_reads.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {

// The state that all large answers of a node share. `group` and `reads` must outlive the client calls.
struct LargeAnswers {
  enum class Shape : std::uint8_t { transaction, only_operation };  // the response type that the client gets

  // Sends `result` as the answer, and ends the call. The key-value pairs that are missing from `result` (see
  // without_bulk()) are read from `held`. The result of a range may already contain its first page.
  // Requires: HeldState::freeze() was called on `held` after the request had run.
  void send(std::shared_ptr<Answers> answers, std::shared_ptr<HeldState> held, const kv::Txn& request,
            kv::TxnResult result, Shape shape) const;

  GroupClient& group;
  PagedReads& reads;
  node::Allowance kept_bytes;  // memory for cached pages; beyond this limit, pages are read again
  // Memory for data that cannot be paged, such as keys to sort; when it runs out, the call fails.
  node::Allowance sorted_bytes;
  // False if the node has too little memory for the largest result that the store can return. The store then leaves the
  // key-value pairs out of results that may be large, and the pairs are read from the history afterwards (bulk.h).
  bool has_room_for_bulk = true;
};

}  // namespace zraft::etcd
