// SPDX-License-Identifier: Apache-2.0
//
// The compressed bodies of requests and answers.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>

#include "zraft/base/bytes.h"

namespace zraft::http {

// Whether decompress() knows this value of Content-Encoding, given in lower case.
bool is_known_coding(std::string_view coding);

// Decompresses `body`. `hold` gets the size of each part of the result, and returns false if there is no memory for it.
// Returns nullopt if `hold` refuses, or if `body` is not exactly one complete stream.
// Requires: is_known_coding(coding).
std::optional<Bytes> decompress(BytesView body, std::string_view coding, const std::function<bool(std::size_t)>& hold);

// Returns the compressed body, or "" if memory runs out.
Bytes gzip(BytesView body);

}  // namespace zraft::http
