// SPDX-License-Identifier: Apache-2.0
//
// Messages and errors as JSON, as etcd's gateway writes them: names as in the .proto files, bytes in base64, numbers of
// 64 bits as strings, and no fields with default values. json_request.h reads requests.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "zraft/base/bytes.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

[[nodiscard]] std::string to_json(const google::protobuf::Message& message);

// {"error":"...","code":5,"message":"..."}. etcd 3.5 writes these fields, and etcd 3.6 leaves out `error`.
[[nodiscard]] std::string error_json(const Status& status);
// Formats the error that ends a stream. Other answers may precede the error.
[[nodiscard]] std::string stream_error_json(const Status& status);
// For a stream that has no answer yet. Also has the `code` and `message` of error_json(), which clients may read.
[[nodiscard]] std::string refused_stream_json(const Status& status);

// A JSON string with its quotes. Bytes that are not valid UTF-8 become question marks.
[[nodiscard]] std::string quote_json(std::string_view text);

// Splits a text of several JSON objects: removes the first one from the front of `text`, with the space around it.
// Returns nothing if no complete object is left; `text` then has what remains. This finds only where an object ends:
// parse_json() finds its errors.
[[nodiscard]] std::optional<std::string_view> next_json_object(std::string_view& text);

}  // namespace zraft::etcd
