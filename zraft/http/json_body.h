// SPDX-License-Identifier: Apache-2.0
//
// Reads the JSON in the body of a request. Internal to this folder.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/client/json.h"

namespace zraft::http {

// Null for an empty text. Errors: bad_request (the text is invalid at a line and column; an object has a field twice,
// and its reader would ignore one of them; or the text is nested more deeply or has larger objects than any request),
// too_large (too many values).
[[nodiscard]] Result<client::Json> parse(const std::string& text);
// Refuses a JSON object with a field that its reader would ignore. Errors: bad_request.
[[nodiscard]] Result<> check_fields(const client::Json& object, const std::vector<std::string_view>& known);

}  // namespace zraft::http
