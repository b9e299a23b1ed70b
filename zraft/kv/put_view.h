// SPDX-License-Identifier: Apache-2.0
//
// The most frequent messages without copies of their parts, because values can be large.
#pragma once

#include <cstdint>
#include <optional>

#include "zraft/base/bytes.h"

namespace zraft::kv {

struct PutView {
  BytesView key;
  BytesView value;

  // Whether a store that keeps the whole command instead of a copy of the value wastes little.
  [[nodiscard]] bool is_mostly_value() const { return key.size() <= value.size() / 8; }
};

// No value, unless the bytes are a valid Put, or a Txn (revisions.h) that is only one put, without a lease or
// options.
[[nodiscard]] std::optional<PutView> view_put(BytesView bytes);

// The bytes of such a Txn as a RevisionCommand, and of its RevisionOutcome.
[[nodiscard]] Bytes encode_put_txn(PutView put);
[[nodiscard]] Bytes encode_put_outcome(std::int64_t revision);

// True if the bytes are a RevisionQuery with a Txn that only reads one key. Its other fields may be invalid.
[[nodiscard]] bool is_read_of_one_key(BytesView bytes);

// The bytes of the Event with this PutEvent.
[[nodiscard]] Bytes encode_put_event(std::uint64_t version, std::uint64_t owner, BytesView value);

}  // namespace zraft::kv
