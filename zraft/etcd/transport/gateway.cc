// SPDX-License-Identifier: Apache-2.0
//
// See gateway.h.
#include "zraft/etcd/transport/gateway.h"

#include <utility>

#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/messages/json_request.h"
#include "zraft/etcd/transport/gateway_routes.h"
#include "zraft/etcd/transport/grpc_format.h"
#include "zraft/http/same_site.h"

namespace zraft::etcd {

namespace {

const Status json_no_leader{.code = Status::Code::unavailable, .text = "etcdserver: no leader"};
const Status json_too_late{.code = Status::Code::deadline_exceeded, .text = "context deadline exceeded"};

// A browser sends the request of a web page only if this answer allows its origin.
http::Response options_page(const http::Request& request, bool is_allowed) {
  http::Response page = http::content_of("", "text/plain");
  if (!is_allowed) return page;
  page.content.fields = {{"Access-Control-Allow-Origin", request.origin.empty() ? "*" : request.origin},
                         {"Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE"},
                         {"Access-Control-Allow-Headers", "accept, content-type, authorization"}};
  return page;
}

http::Response version_page(const std::string& version) {
  const std::string cluster = version.substr(0, version.rfind('.')) + ".0";
  return {.content = {.body = R"({"etcdserver":)" + quote_json(version) + R"(,"etcdcluster":)" + quote_json(cluster) +
                              "}"}};
}

}  // namespace

void GatewayCall::start(http::HttpRequest raw) {
  http::Request request{std::move(raw)};
  read_address(std::exchange(request.path, {}), request);
  // Any web page that a user opens can make the browser send requests, and text as a body needs no permission.
  const bool is_allowed = http::is_same_site(request.origin, request.host, service_.options().own_names);
  if (request.method == "OPTIONS") return respond(options_page(request, is_allowed));
  if (!is_allowed) {
    return finish({.code = Status::Code::permission_denied,
                   .text = "refused: the request comes from a web page of another site"});
  }
  const auto name = method_of_path(request.path);
  if (!name) return show_page(request);
  // etcd's gateway answers this with the status 501.
  if (request.method != "POST") return finish({.code = Status::Code::unimplemented, .text = "Method Not Allowed"});
  Method* const method = service_.find(*name);
  if (method == nullptr) return finish(service_.unimplemented(*name));
  if (!request.timeout.empty()) {
    const auto timeout = parse_timeout(request.timeout);
    if (!timeout) return finish({.code = Status::Code::invalid_argument, .text = "invalid grpc-timeout"});
    deadline_ = service_.now() + *timeout;
    // A client of gRPC has a timer of its own. This one has none.
    timer_ = service_.loop().wake_at(deadline_, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->finish(json_too_late);
    });
  }
  requires_leader_ = request.requires_leader;
  if (requires_leader_ && service_.has_lost_leader()) return finish(json_no_leader);
  begin(*method, request);
}

void GatewayCall::show_page(const http::Request& request) {
  auto page =
      request.path == "/version" ? version_page(service_.options().version) : answer_probe(request, service_.health());
  if (!page) return finish({.code = Status::Code::not_found, .text = "Not Found"});
  if (request.method == "GET" || request.method == "HEAD") return respond(std::move(*page));
  respond(
      {.status = 405, .content = {.body = "Method Not Allowed\n", .type = "text/plain", .fields = {{"Allow", "GET"}}}});
}

void GatewayCall::respond(http::Response response) {
  std::exchange(answer_, nullptr)->respond(response.status, std::move(response.content));
}

void GatewayCall::begin(Method& method, const http::HttpRequest& request) {
  method_ = &method;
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
  if (timer_ != node::TimerId{}) service_.loop().cancel(std::exchange(timer_, {}));
  answer_ = nullptr;
  const std::unique_ptr<Call> destroyed = std::exchange(call_, nullptr);
}

void GatewayCall::on_sent() {
  if (answer_ != nullptr && call_ != nullptr) call_->on_drained();
}

void GatewayCall::check(Instant /*now*/) {
  if (answer_ != nullptr && requires_leader_ && is_stream_ && service_.has_lost_leader()) finish(json_no_leader);
}

void GatewayCall::send(const google::protobuf::Message& answer) {
  if (answer_ == nullptr) return;
  std::string json = to_json(answer);
  if (!answer_->can_hold(json.size())) return finish(too_much_unread());
  if (is_stream_) {
    answer_->write_part(R"({"result":)" + json + "}\n");
  } else {
    unary_answer_ = std::move(json);
  }
  has_answered_ = true;
}

void GatewayCall::send_encoded(Pieces answer) {
  if (answer_ == nullptr) return;
  Bytes encoded;
  for (const Piece& piece : answer) encoded += piece.bytes;
  const std::unique_ptr<google::protobuf::Message> message(method_->answer->New());
  if (message->ParseFromString(encoded)) return send(*message);
  finish({.code = Status::Code::internal, .text = "the answer is not a valid " + message->GetTypeName()});
}

void GatewayCall::finish(Status status) {
  http::HttpAnswer* const answer = std::exchange(answer_, nullptr);
  if (answer == nullptr) return;
  if (timer_ != node::TimerId{}) service_.loop().cancel(std::exchange(timer_, {}));
  if (status.code == Status::Code::unavailable && deadline_ <= service_.now()) status = json_too_late;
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
