// SPDX-License-Identifier: Apache-2.0
//
// See api.h.
#include "zraft/http/api.h"

#include <charconv>
#include <utility>

namespace zraft::http {
namespace {

int status_of(Code code) {
  switch (code) {
    case Code::ok: return 200;
    case Code::bad_request:
    case Code::unsupported:
    case Code::wrong_owner: return 400;
    case Code::denied: return 403;
    case Code::not_found:
    case Code::session_expired: return 404;
    case Code::already_present:
    case Code::conflict:
    case Code::peers_changed: return 409;
    case Code::too_large: return 413;
    case Code::no_space: return 507;
    case Code::timeout:
    case Code::timeout_unknown_outcome: return 504;
    default: return 503;
  }
}

}  // namespace

Response response_of(const Json& json, int status) {
  Response response = content_of(client::line_of(json), "application/json");
  response.status = status;
  return response;
}

Response refusal_of(const Error& error) {
  Response response = response_of({{"error", name_of(error.code)}, {"text", error.text}}, status_of(error.code));
  response.refusal = error;
  return response;
}

Response response_to_write(const Result<client::Committed>& committed) {
  if (!committed) return refusal_of(committed.error());
  if (committed->is_applied) return response_of(Json{{"done", true}, {"version", committed->version}});
  Json json{{"done", false}, {"condition", committed->condition}, {"exists", committed->actual.has_value()}};
  if (committed->actual) client::set(json, "actual", *committed->actual);
  return response_of(json, status_of(Code::conflict));
}

Response failure() {
  Response response = refusal_of({Code::stopped, "the request has failed"});
  response.status = 500;
  return response;
}

Json ending_of(const Error& why) { return {{"event", "ended"}, {"error", name_of(why.code)}, {"text", why.text}}; }

Result<std::uint64_t> number_of(const std::string& name, const std::string& text) {
  std::uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error == std::errc() && end == text.data() + text.size()) return value;
  return fail(Code::bad_request, name + " must be a number, and not \"" + text + "\"");
}

Result<std::uint64_t> number_in(const Request& request, const char* name, std::uint64_t otherwise) {
  return request.has_param(name) ? number_of(name, request.get_param_value(name)) : otherwise;
}

Result<bool> flag_in(const Request& request, const char* name) {
  const std::string value = request.get_param_value(name);
  if (value.empty() || value == "true" || value == "1") return request.has_param(name);
  return fail(Code::bad_request, std::string(name) + " takes no value, and not \"" + value + "\"");
}

std::string group_in(const Request& request) {
  return request.has_param("group") ? request.get_param_value("group") : "kv";
}

}  // namespace zraft::http
