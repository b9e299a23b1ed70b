// SPDX-License-Identifier: Apache-2.0
//
// See gateway.h.
#include "zraft/etcd/gateway.h"

#include <utility>

#include "zraft/etcd/gateway_routes.h"
#include "zraft/etcd/grpc_format.h"
#include "zraft/etcd/json_format.h"
#include "zraft/etcd/json_request.h"
#include "zraft/http/same_site.h"

namespace zraft::etcd {

void GatewayCall::start(http::HttpRequest request) {
  const std::string_view path = std::string_view(request.path).substr(0, request.path.find('?'));
  // Any web page that a user opens can make the browser send requests, and text as a body needs no permission.
  if (!http::is_same_site(request.origin, request.host, service_.options().own_names)) {
    return finish({.code = Status::Code::permission_denied,
                   .text = "refused: the request comes from a web page of another site"});
  }
  const auto name = method_of_path(path);
  const bool is_reading = request.method == "GET" || request.method == "HEAD";
  if (!name && is_reading) return get(path);
  if (!name) return finish({.code = Status::Code::not_found, .text = "Not Found"});
  // etcd's gateway answers this with the status 501.
  if (request.method != "POST") return finish({.code = Status::Code::unimplemented, .text = "Method Not Allowed"});
  Method* const method = service_.find(*name);
  if (method == nullptr) return finish(service_.unimplemented(*name));
  if (!request.timeout.empty()) {
    const auto timeout = parse_timeout(request.timeout);
    if (!timeout) return finish({.code = Status::Code::invalid_argument, .text = "invalid grpc-timeout"});
    deadline_ = service_.now() + *timeout;
  }
  begin(*method, request);
}

void GatewayCall::get(std::string_view path) {
  http::HttpAnswer& answer = *answer_;
  const ServiceOptions& options = service_.options();
  if (path == "/version") {
    const std::string cluster = options.version.substr(0, options.version.rfind('.')) + ".0";
    std::string json =
        R"({"etcdserver":)" + quote_json(options.version) + R"(,"etcdcluster":)" + quote_json(cluster) + "}";
    answer_ = nullptr;
    return answer.respond(200, {.body = std::move(json)});
  }
  // The process lives if it answers.
  if (path == "/health" || path == "/readyz" || path == "/livez") {
    const std::string problem = options.problem && path != "/livez" ? options.problem() : "";
    answer_ = nullptr;
    const std::string health = problem.empty() ? "true" : "false";
    return answer.respond(problem.empty() ? 200 : 503,
                          {.body = R"({"health":")" + health + R"(","reason":)" + quote_json(problem) + "}"});
  }
  finish({.code = Status::Code::not_found, .text = "Not Found"});
}

void GatewayCall::begin(Method& method, const http::HttpRequest& request) {
  is_stream_ = method.is_stream;
  if (!is_stream_) presence_ = service_.presence();
  const auto give = [&](std::string_view text) {
    const std::unique_ptr<google::protobuf::Message> message(method.request->New());
    if (const Result<> parsed = parse_json(text, *message); !parsed) {
      finish({.code = Status::Code::invalid_argument, .text = parsed.error().text});
    } else if (!is_stream_ && message->ByteSizeLong() > service_.limits().request_bytes) {
      finish({.code = Status::Code::invalid_argument, .text = "etcdserver: request is too large"});
    } else {
      if (call_ == nullptr) call_ = method.begin(shared_from_this());
      if (answer_ != nullptr && call_ != nullptr) call_->on_message(*message);
    }
  };
  std::string_view rest = request.body;
  if (is_stream_) {
    while (answer_ != nullptr) {
      const auto object = next_json_object(rest);
      if (!object) break;
      give(*object);
    }
  }
  // No body is an empty request.
  if (answer_ != nullptr && (call_ == nullptr || !rest.empty())) give(rest);
  if (answer_ != nullptr && call_ != nullptr) call_->on_last_message();
  // begin() may have ended the call before it was known here.
  if (answer_ == nullptr) service_.destroy_later(std::exchange(call_, nullptr));
}

void GatewayCall::detach() {
  answer_ = nullptr;
  const std::unique_ptr<Call> destroyed = std::exchange(call_, nullptr);
}

void GatewayCall::on_sent() {
  if (answer_ != nullptr && call_ != nullptr) call_->on_drained();
}

void GatewayCall::check(Instant now) {
  if (answer_ != nullptr && deadline_ < now) {
    finish({.code = Status::Code::deadline_exceeded, .text = "context deadline exceeded"});
  }
}

void GatewayCall::send(const google::protobuf::Message& answer) {
  if (answer_ == nullptr) return;
  if (is_stream_) {
    answer_->write_part(R"({"result":)" + to_json(answer) + "}\n");
  } else {
    unary_answer_ = to_json(answer);
  }
  has_answered_ = true;
}

void GatewayCall::finish(Status status) {
  http::HttpAnswer* const answer = std::exchange(answer_, nullptr);
  if (answer == nullptr) return;
  service_.destroy_later(std::exchange(call_, nullptr));
  const bool is_good = status.code == Status::Code::ok;
  if (is_stream_ && (has_answered_ || is_good)) {
    if (!is_good) answer->write_part(stream_error_json(status) + "\n");
    return answer->end_parts();
  }
  if (is_good) return answer->respond(200, {.body = has_answered_ ? std::move(unary_answer_) : "{}"});
  answer->respond(http_status_of(status.code), {.body = error_json(status)});
}

}  // namespace zraft::etcd
