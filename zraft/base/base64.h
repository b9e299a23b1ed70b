// SPDX-License-Identifier: Apache-2.0
//
// Base64 (RFC 4648) for tokens, hashes and JSON.
#pragma once

#include <optional>
#include <string>

#include "zraft/base/bytes.h"

namespace zraft {

// Encodes with the standard alphabet, and with padding.
[[nodiscard]] std::string encode_base64(BytesView bytes);
// Encodes with the URL-safe alphabet, and without padding.
[[nodiscard]] std::string url_base64(BytesView bytes);
// Accepts the standard and the URL-safe alphabet, with or without padding and line breaks.
[[nodiscard]] std::optional<Bytes> decode_base64(std::string text);

}  // namespace zraft
