// SPDX-License-Identifier: Apache-2.0
//
// Encodes and decodes the most frequent messages without copying their parts, because values can be large.
#pragma once

#include <cstdint>
#include <optional>

#include "zraft/base/bytes.h"

namespace zraft::kv {

struct PutView {
  BytesView key;
  BytesView value;

  // True if the key is small compared with the value. A store then wastes little memory if it keeps the whole encoded
  // command alive instead of copying the value out of it.
  [[nodiscard]] bool is_mostly_value() const { return key.size() <= value.size() / 8; }
};

// Returns the key and value of a valid Put, or of a Txn (revisions.h) that is a single put without a lease or options.
// Returns nullopt for other bytes.
[[nodiscard]] std::optional<PutView> view_put(BytesView bytes);

// encode_put_txn() encodes a Txn with a single put as a RevisionCommand. encode_put_outcome() encodes the result of
// such a Txn as a RevisionOutcome.
[[nodiscard]] Bytes encode_put_txn(PutView put);
[[nodiscard]] Bytes encode_put_outcome(std::int64_t revision);

// True if the bytes are a RevisionQuery with a Txn that only reads one key. Does not validate the other fields of the
// query.
[[nodiscard]] bool is_read_of_one_key(BytesView bytes);

// Encodes an Event that holds a PutEvent with these fields.
[[nodiscard]] Bytes encode_put_event(std::uint64_t version, std::uint64_t owner, BytesView value);

}  // namespace zraft::kv
