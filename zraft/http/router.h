// SPDX-License-Identifier: Apache-2.0
//
// Finds the handler of a request. A route names all parameters that its handler reads. A request with any other
// parameter is refused: the parameter may be a misspelt condition, and the write must not happen without it.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "zraft/base/result.h"
#include "zraft/http/call.h"

namespace zraft::http {

// A route that lists this name in Route::parameters accepts any query parameter. Use it for pages that ignore their
// parameters, because health checks and browsers may add some.
constexpr std::string_view any_parameter = "*";

struct Route {
  std::string_view method;  // a route for GET also matches HEAD requests
  std::string_view path;    // a part in capitals stands for any text, for example "/v1/kv/KEY"
  std::vector<std::string_view> parameters;
  std::function<void(const CallPtr& call)> handler;
};

class Router {
 public:
  void add(Route route) { routes_.push_back(std::move(route)); }
  // Returns the route that matches the request, and sets `request.name`. Errors: not_found (unknown path or method),
  // bad_request (unknown or repeated parameter).
  [[nodiscard]] Result<const Route*> find(Request& request) const;

 private:
  std::vector<Route> routes_;
};

// Returns the bad_request error for a `name` that is not in `known`. The error suggests the closest known name. `kind`
// says what the name stands for, for example "parameter".
[[nodiscard]] Error unknown(std::string_view kind, const std::string& name, const std::vector<std::string_view>& known);

}  // namespace zraft::http
