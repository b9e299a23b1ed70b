// SPDX-License-Identifier: Apache-2.0
//
// Reads a request in JSON by the rules of etcd's gateway. The parser of protobuf guesses instead: it takes null for an
// empty condition, a list for one value, and the last of two values.
//
//   names     as in the .proto file, or in lowerCamelCase, each once. Unknown ones are ignored, also those of an enum
//   null      is a field that is not set, and never an item of a list
//   integers  are numbers or strings, also with a fraction or an exponent if the value is whole
//   bytes     are base64, also that for URLs, with or without padding and line breaks
#pragma once

#include <google/protobuf/message.h>

#include <string_view>

#include "zraft/base/result.h"

namespace zraft::etcd {

// Replaces the message. Empty text gives an empty message. Errors: bad_request.
[[nodiscard]] Result<> parse_json(std::string_view text, google::protobuf::Message& message);

}  // namespace zraft::etcd
