// SPDX-License-Identifier: Apache-2.0
//
// See router.h. Paths are compared as text: a regular expression would use the stack for each character of a long key.
#include "zraft/http/router.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace zraft::http {
namespace {

constexpr std::string_view capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
// An error message quotes at most this many characters of a name.
constexpr std::size_t shown_max = 100;

// Matches `path` against a route such as "/v1/kv/KEY", where the word in capitals stands for any text. Returns that
// text, or "" if the route has no such word. Returns nullopt if the path does not match.
std::optional<std::string> match(std::string_view route, std::string_view path) {
  const std::size_t begin = route.find_first_of(capitals);
  if (begin == std::string_view::npos) return route == path ? std::optional<std::string>("") : std::nullopt;
  const std::size_t end = std::min(route.find_first_not_of(capitals, begin), route.size());
  const std::string_view before = route.substr(0, begin);
  const std::string_view after = route.substr(end);
  if (path.size() <= before.size() + after.size() || !path.starts_with(before) || !path.ends_with(after)) return {};
  const std::string_view name = path.substr(before.size(), path.size() - before.size() - after.size());
  if (!after.empty() && name.contains('/')) return {};
  return std::string(name);
}

// Returns the edit distance (Damerau): the number of insertions, deletions, replacements and swaps of adjacent letters.
std::size_t distance(std::string_view from, std::string_view to) {
  std::vector<std::vector<std::size_t>> cost(from.size() + 1, std::vector<std::size_t>(to.size() + 1));
  for (std::size_t i = 0; i <= from.size(); ++i) {
    for (std::size_t j = 0; j <= to.size(); ++j) {
      cost[i][j] = i + j;
      if (i == 0 || j == 0) continue;
      const std::size_t exchanged = cost[i - 1][j - 1] + (from[i - 1] == to[j - 1] ? 0 : 1);
      cost[i][j] = std::min({exchanged, cost[i - 1][j] + 1, cost[i][j - 1] + 1});
      const bool is_swapped = i > 1 && j > 1 && from[i - 1] == to[j - 2] && from[i - 2] == to[j - 1];
      if (is_swapped) cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
    }
  }
  return cost.back().back();
}

bool is_for(const Route& route, const std::string& method) {
  return route.method == method || (route.method == "GET" && method == "HEAD");
}

}  // namespace

Error unknown(std::string_view kind, const std::string& name, const std::vector<std::string_view>& known) {
  std::string text = "unknown " + std::string(kind) + " \"" + name.substr(0, shown_max) + "\"; ";
  const auto far = [&name](std::string_view one) { return distance(name.substr(0, shown_max), one); };
  const auto nearest = std::ranges::min_element(known, {}, far);
  if (nearest == known.end()) return {Code::bad_request, text + "this request has none"};
  if (far(*nearest) <= 1 + nearest->size() / 3) {
    return {Code::bad_request, text + "did you mean \"" + std::string(*nearest) + "\"?"};
  }
  text += "use ";
  for (const std::string_view one : known) text += (one == known.front() ? "" : ", ") + std::string(one);
  return {Code::bad_request, text};
}

Result<const Route*> Router::find(Request& request) const {
  std::string methods;
  for (const Route& route : routes_) {
    auto name = match(route.path, request.path);
    if (!name) continue;
    if (!is_for(route, request.method)) {
      methods += (methods.empty() ? "" : ", ") + std::string(route.method);
      continue;
    }
    request.name = std::move(*name);
    if (std::ranges::find(route.parameters, any_parameter) != route.parameters.end()) return &route;
    for (const auto& [parameter, value] : request.params) {
      if (std::ranges::find(route.parameters, parameter) == route.parameters.end()) {
        return std::unexpected(unknown("parameter", parameter, route.parameters));
      }
      if (request.params.count(parameter) > 1) return fail(Code::bad_request, parameter + " is given more than once");
    }
    return &route;
  }
  const std::string path = request.path.substr(0, shown_max);
  if (!methods.empty()) return fail(Code::not_found, path + " does not take " + request.method + "; use " + methods);
  return fail(Code::not_found, "there is no page " + path);
}

}  // namespace zraft::http
