// SPDX-License-Identifier: Apache-2.0
//
// Base64 for tokens, hashes and JSON.
#pragma once

#include <optional>
#include <string>

#include "zraft/base/bytes.h"

namespace zraft::etcd {

// With the alphabet for URLs, and without padding.
[[nodiscard]] std::string url_base64(BytesView bytes);
// Takes both alphabets, with or without padding and line breaks.
[[nodiscard]] std::optional<Bytes> decode_base64(std::string text);

}  // namespace zraft::etcd
