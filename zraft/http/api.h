// SPDX-License-Identifier: Apache-2.0
//
// The common parts of the HTTP API: answers and parameters. Internal to this folder.
#pragma once

#include <cstdint>
#include <string>

#include "zraft/admin/json.h"
#include "zraft/client/kv_client.h"
#include "zraft/http/router.h"

namespace zraft::http {

using client::Json;

[[nodiscard]] Response response_of(const Json& json, int status = 200);
[[nodiscard]] Response refusal_of(const Error& error);
// Done, or the condition that does not hold.
[[nodiscard]] Response response_to_write(const Result<client::Committed>& committed);
// Of a request that has failed for a reason that nobody expects.
[[nodiscard]] Response failure();
[[nodiscard]] Json ending_of(const Error& why);  // the last event of a watch

[[nodiscard]] Result<std::uint64_t> number_of(const std::string& name, const std::string& text);
// Returns the parameter `name`, or `otherwise` if it is missing. Errors: bad_request.
[[nodiscard]] Result<std::uint64_t> number_in(const Request& request, const char* name, std::uint64_t otherwise = 0);
// Returns whether the parameter `name` is given. It takes no value. Errors: bad_request.
[[nodiscard]] Result<bool> flag_in(const Request& request, const char* name);
[[nodiscard]] std::string group_in(const Request& request);  // ?group=NAME

}  // namespace zraft::http
