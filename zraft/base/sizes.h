// SPDX-License-Identifier: Apache-2.0
//
// Reads a number of bytes as people write it, in a setting or on the command line.
#pragma once

#include <cstddef>
#include <string_view>

#include "zraft/base/result.h"

namespace zraft {

// A size with an optional suffix K, M, G, T, P or E (1024 each), also as in 2Gi, 2 GiB, 2GB or 1.5g. Errors:
// bad_request.
[[nodiscard]] Result<std::size_t> parse_bytes(std::string_view text);

}  // namespace zraft
