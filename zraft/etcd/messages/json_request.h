// SPDX-License-Identifier: Apache-2.0
//
// Parses a JSON request by the rules of etcd's gateway, which are listed below. Protobuf's own parser is too lenient:
// it accepts null as an empty condition, a list as a single value, and the last of two values for one field.
//
//   names     as in the .proto file, or in lowerCamelCase, each once. Unknown field and enum names are ignored
//   null      leaves a field unset, and is not allowed in a list
//   integers  are numbers or strings, also with a fraction or an exponent if the value is whole
//   bytes     are base64, standard or URL-safe, with or without padding and line breaks
#pragma once

#include <google/protobuf/message.h>

#include <string_view>

#include "zraft/base/result.h"

namespace zraft::etcd {

// Parses `text` into `message`, replacing its contents. Empty text gives an empty message. Errors: bad_request.
[[nodiscard]] Result<> parse_json(std::string_view text, google::protobuf::Message& message);

}  // namespace zraft::etcd
