// SPDX-License-Identifier: Apache-2.0
//
// Answers that are made as their client reads them. A message of gRPC begins with its length, so the bulk (bulk.h) is
// read twice, from one held state: the first pass adds up its size, and the second one sends it. If memory allows, the
// first pass keeps the encoded pages, and the second one reads nothing.
//
// The store has pages only in the order of the keys. For another order, the first pass keeps the keys with what they
// are sorted by, and the second one reads them one by one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "zraft/etcd/calls/paged_reads.h"
#include "zraft/node/allowance.h"

namespace zraft::etcd {

// What the large answers of a node share. The group and `reads` must outlive the calls.
struct LargeAnswers {
  enum class Shape : std::uint8_t { transaction, only_operation };  // the response type that the client gets

  // Sends the answer and ends the call. `result` comes from without_bulk(request); a range may hold its first page.
  // Requires: `held` was frozen after the request had run.
  void send(std::shared_ptr<Answers> answers, std::shared_ptr<HeldState> held, const kv::Txn& request,
            kv::TxnResult result, Shape shape) const;

  GroupClient& group;
  PagedReads& reads;
  node::Allowance kept_bytes;    // memory for cached pages; beyond this limit, pages are read again
  node::Allowance sorted_bytes;  // for what must be held whole, such as keys to sort; beyond: the call fails
  // False if the node has no memory for the largest result of the store. Requests with much bulk then never try.
  bool has_room_for_bulk = true;
};

}  // namespace zraft::etcd
