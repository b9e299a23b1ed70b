// SPDX-License-Identifier: Apache-2.0
//
// Reads the JSON in the body of a request. Internal to this folder.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/admin/json.h"
#include "zraft/base/result.h"
#include "zraft/kv/messages.h"

namespace zraft::http {

constexpr std::size_t json_values_max = 2'000'000;  // a value takes up to 100 bytes of memory, besides its text

// Parses `text`. Returns JSON null for an empty text. Errors: too_large (too many values); bad_request (a syntax error,
// a duplicate field, nesting that is too deep, or an object with too many fields).
[[nodiscard]] Result<client::Json> parse(const std::string& text, std::size_t values_max = json_values_max);
// Fails with bad_request if `object` has a field that is not in `known`. A handler would silently ignore such a field.
[[nodiscard]] Result<> check_fields(const client::Json& object, const std::vector<std::string_view>& known);
// Reads the body of POST /v1/txn. Errors: those of parse().
[[nodiscard]] Result<kv::Transaction> transaction_of(const std::string& text, std::size_t values_max = json_values_max);

}  // namespace zraft::http
