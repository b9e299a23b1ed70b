// SPDX-License-Identifier: Apache-2.0
//
// 64-bit digests, built from words and byte strings. They are fast and equal on all machines, but not cryptographic.
#pragma once

#include <cstdint>

#include "zraft/base/checksum.h"

namespace zraft {

[[nodiscard]] constexpr std::uint64_t mix(std::uint64_t hash, std::uint64_t word) {
  hash = (hash ^ word) * 0x9e3779b97f4a7c15;
  return hash ^ (hash >> 32);
}

[[nodiscard]] inline std::uint64_t mix(std::uint64_t hash, BytesView bytes) {
  return mix(hash, (std::uint64_t{bytes.size()} << 32) ^ crc32c(bytes));
}

// Uses only the first 256 bytes, so the time does not depend on the length. `rest` follows `bytes`.
[[nodiscard]] inline std::uint32_t checksum_of_some(BytesView bytes, BytesView rest = {}) {
  constexpr std::size_t looked_at = 256;
  const std::uint32_t checksum = crc32c(bytes.substr(0, looked_at));
  if (rest.empty() || bytes.size() >= looked_at) return checksum;
  return crc32c(rest.substr(0, looked_at - bytes.size()), checksum);
}

[[nodiscard]] constexpr std::uint64_t mix_some(std::uint64_t hash, std::uint64_t length, std::uint32_t checksum) {
  return mix(hash, (length << 32) ^ checksum);
}

[[nodiscard]] inline std::uint64_t mix_some(std::uint64_t hash, BytesView bytes, BytesView rest = {}) {
  return mix_some(hash, bytes.size() + rest.size(), checksum_of_some(bytes, rest));
}

}  // namespace zraft
