// SPDX-License-Identifier: Apache-2.0
//
// A Put (messages.h) without copies of its parts, because values can be large.
#pragma once

#include <cstdint>
#include <optional>

#include "zraft/base/bytes.h"

namespace zraft::kv {

struct PutView {
  BytesView key;
  BytesView value;
};

// No value: the bytes are not exactly a Put.
[[nodiscard]] std::optional<PutView> view_put(BytesView bytes);

// The bytes of the Event with this PutEvent.
[[nodiscard]] Bytes encode_put_event(std::uint64_t version, std::uint64_t owner, BytesView value);

}  // namespace zraft::kv
