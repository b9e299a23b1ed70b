// SPDX-License-Identifier: Apache-2.0
//
// Requests and answers as the handlers see them.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/http/application.h"

namespace zraft::http {

// A request whose `path` is percent-decoded.
struct Request : HttpRequest {
  std::multimap<std::string, std::string> params = {};  // the query parameters, percent-decoded
  // The text that the route's placeholder matched, for example "a" for the path "/v1/kv/a" and the route "/v1/kv/KEY".
  std::string name = {};

  [[nodiscard]] bool has_param(const std::string& key) const { return params.contains(key); }
  // Returns "" if there is no such parameter.
  [[nodiscard]] std::string get_param_value(const std::string& key) const {
    const auto found = params.find(key);
    return found == params.end() ? "" : found->second;
  }
};

struct Response {
  int status = 200;
  HttpContent content = {};
  Error refusal = {};  // why the request was refused, for the audit log
};
[[nodiscard]] inline Response content_of(Bytes body, std::string type) {
  return {.content = {.body = std::move(body), .type = std::move(type)}};
}

// Sets `path` and `params` from the address in the first line of a request, for example "/v1/kv/a%20b?if_version=3".
void read_address(std::string_view address, Request& request);

}  // namespace zraft::http
