// SPDX-License-Identifier: Apache-2.0
//
// CRC32C (Castagnoli), as in iSCSI and ext4. It uses the processor's CRC instruction if there is one, otherwise a
// table. Both give the same result.
#pragma once

#include <cstdint>

#include "zraft/base/bytes.h"

namespace zraft {

// Returns the checksum of `data`, or of the bytes covered by `previous` followed by `data`.
[[nodiscard]] std::uint32_t crc32c(BytesView data, std::uint32_t previous = 0);

// Returns the checksum of two concatenated parts, given the checksum of each. The time grows only with the logarithm
// of `second_length`.
[[nodiscard]] std::uint32_t crc32c_combine(std::uint32_t first, std::uint32_t second, std::uint64_t second_length);

// Whether crc32c() uses the processor's instruction.
[[nodiscard]] bool has_crc32c_instruction();

// The versions for older processors. Public so that a test can compare all of them.
[[nodiscard]] std::uint32_t crc32c_without_vectors(BytesView data, std::uint32_t previous = 0);
[[nodiscard]] std::uint32_t crc32c_by_table(BytesView data, std::uint32_t previous = 0);

}  // namespace zraft
