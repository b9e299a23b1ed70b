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

// Formats an error as {"error":"...","code":5,"message":"..."}, like etcd 3.5. etcd 3.6 leaves out `error`.
[[nodiscard]] std::string error_json(const Status& status);
// Formats the error that ends a stream. Other answers may precede the error.
[[nodiscard]] std::string stream_error_json(const Status& status);
// Like stream_error_json(), for a stream that fails before its first answer. Adds the top-level `code` and `message` of
// error_json(), which clients may read.
[[nodiscard]] std::string refused_stream_json(const Status& status);

// A JSON string with its quotes. Bytes that are not valid UTF-8 become question marks.
[[nodiscard]] std::string quote_json(std::string_view text);

// Removes the first JSON object from the front of `text`, with the white space around it, and returns the object.
// Returns nullopt if no complete object is left; `text` then holds the remainder. Only finds where an object ends:
// parse_json() finds its errors.
[[nodiscard]] std::optional<std::string_view> next_json_object(std::string_view& text);

}  // namespace zraft::etcd
