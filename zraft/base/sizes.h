// SPDX-License-Identifier: Apache-2.0
//
// Reads a number of bytes as people write it, in a setting or on the command line.
#pragma once

#include <cstddef>
#include <string_view>

#include "zraft/base/result.h"

namespace zraft {

// Parses a size with an optional suffix K, M, G, T, P or E (powers of 1024). Also accepts forms such as 2Gi, 2 GiB, 2GB
// and 1.5g. Errors: bad_request.
[[nodiscard]] Result<std::size_t> parse_bytes(std::string_view text);

}  // namespace zraft
