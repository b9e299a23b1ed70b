// SPDX-License-Identifier: Apache-2.0
//
// The entry with which a recovered group begins (directories/recover.h). The recovery writes it, and the session layer
// applies it (session/session_table.h). It has the type raft::EntryType::session:
//
//   8, u64 random number
//
// No leader accepts this entry as a proposal. Before version 12 of the group, all members refuse to apply it, like any
// entry that they do not know.
#pragma once

#include <cstdint>
#include <optional>

#include "zraft/base/codec.h"

namespace zraft::node {

constexpr std::uint8_t new_life_number = 8;

[[nodiscard]] inline Bytes encode_new_life(std::uint64_t random) {
  Bytes payload;
  Encoder to(payload);
  to.u8(new_life_number);
  to.u64(random);
  return payload;
}

// Returns the random number in the entry with which a recovered group begins. Returns nullopt if the payload is of
// another kind of entry.
[[nodiscard]] inline std::optional<std::uint64_t> decode_new_life(BytesView payload) {
  Decoder from(payload);
  const bool is_new_life = from.u8() == new_life_number;
  const std::uint64_t random = from.u64();
  return is_new_life && from.ok() ? std::optional(random) : std::nullopt;
}

}  // namespace zraft::node
