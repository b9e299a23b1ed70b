// SPDX-License-Identifier: Apache-2.0
//
// See gateway.h.
#include "zraft/etcd/transport/gateway.h"

#include <algorithm>
#include <utility>

#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/messages/json_request.h"
#include "zraft/etcd/messages/json_size.h"
#include "zraft/etcd/transport/gateway_routes.h"
#include "zraft/etcd/transport/grpc_format.h"
#include "zraft/http/metrics_text.h"
#include "zraft/http/pages.h"
#include "zraft/http/process_usage.h"
#include "zraft/http/same_site.h"

namespace zraft::etcd {

namespace {

const Status json_no_leader{.code = Status::Code::unavailable, .text = "etcdserver: no leader"};
const Status json_too_late{.code = Status::Code::deadline_exceeded, .text = "context deadline exceeded"};
// A large answer is converted to JSON in steps of this many protobuf bytes.
constexpr std::size_t json_step_bytes = std::size_t{64} << 10;
// The shortest pause between two retries of a call that waits for a free slot, or for backpressure to end.
constexpr Duration json_room_pause = Duration::milliseconds(50);
constexpr std::string_view line_begin = R"({"result":)";
constexpr std::string_view line_end = "}\n";

// Estimates the number of fields by counting commas and opening braces. Keys and values do not inflate the count,
// because base64 has neither character.
bool has_more_json_fields(std::string_view text, std::size_t most) {
  const auto begins_field = [](char one) { return one == ',' || one == '{'; };
  return text.size() > most && std::cmp_greater(std::ranges::count_if(text, begins_field), most);
}

// Returns the response to a CORS preflight request. A browser sends a web page's actual request only if this response
// allows the page's origin.
http::Response options_page(const http::Request& request, bool is_allowed) {
  http::Response page = http::content_of("", "text/plain");
  if (!is_allowed) return page;
  page.content.fields = {{"Access-Control-Allow-Origin", request.origin.empty() ? "*" : request.origin},
                         {"Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE"},
                         {"Access-Control-Allow-Headers", "accept, content-type, authorization"}};
  return page;
}

// Returns the page for /version or /debug/vars, or nullopt for other paths. Of etcd's variables, /debug/vars has only
// the file descriptor limit, because all others describe Go or etcd's Raft library.
std::optional<http::Response> fixed_page(const std::string& path, const std::string& version) {
  if (path == "/debug/vars") {
    const std::string limit = std::to_string(http::process_usage().files_max);
    return http::Response{.content = {.body = R"({"file_descriptor_limit":)" + limit + "}"}};
  }
  if (path != "/version") return std::nullopt;
  const std::string cluster = quote_json(version.substr(0, version.rfind('.')) + ".0");
  return http::Response{.content = {.body = R"({"etcdserver":)" + quote_json(version) + R"(,"etcdcluster":)" + cluster +
                                            R"(,"storage":)" + cluster + "}"}};
}

}  // namespace

void GatewayCall::start(http::HttpRequest raw) {
  http::Request request{std::move(raw)};
  read_address(std::exchange(request.path, {}), request);
  // Refuses cross-site requests: any web page can make a browser send a text body without asking for permission.
  const bool is_allowed = http::is_same_site(request.origin, request.host, service_.options().own_names);
  if (request.method == "OPTIONS") return respond(options_page(request, is_allowed));
  if (!is_allowed) {
    return finish({.code = Status::Code::permission_denied,
                   .text = "refused: the request comes from a web page of another site"});
  }
  const auto name = method_of_path(request.path);
  if (!name || !service_.options().has_json) return show_page(request);
  // etcd's gateway answers any other HTTP method with 501, which is the HTTP status for `unimplemented`.
  if (request.method != "POST") return finish({.code = Status::Code::unimplemented, .text = "Method Not Allowed"});
  Method* const method = service_.find(*name);
  if (method == nullptr) return finish(service_.unimplemented(*name));
  is_stream_ = method->is_stream;
  counted_call_.begin(*method->counts, service_.now());
  call_share_ = service_.take_call(*method, request.token.size(), 0);
  if (call_share_ == nullptr) return finish(too_many_calls());
  if (!method->is_stream) request_share_ = std::move(request.memory);
  if (!request.timeout.empty()) {
    const auto timeout = parse_timeout(request.timeout);
    if (!timeout) return finish({.code = Status::Code::invalid_argument, .text = "invalid grpc-timeout"});
    deadline_ = service_.now() + *timeout;
    // A gRPC client enforces its own deadline. A JSON client does not, so the server needs a timer.
    timer_ = service_.loop().wake_at(deadline_, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->end(json_too_late);
    });
  }
  set_token(request.token);
  requires_leader_ = request.requires_leader;
  if (requires_leader_ && service_.lacks_leader()) return finish(json_no_leader);
  begin_in_turn(*method, std::move(request));
}

void GatewayCall::begin_in_turn(Method& method, http::HttpRequest request) {
  if (is_finished()) return;
  stream_ = service_.json_streams().take(1);
  if (stream_ != nullptr) return begin(method, request);
  auto retry = [this, &method, request = std::move(request)] {
    const auto self = shared_from_this();
    if (!is_finished()) stream_ = service_.json_streams().take(1);
    if (!is_finished() && stream_ == nullptr) return waiter_->wait(service_.json_streams().room());
    waiter_.reset();
    if (stream_ != nullptr) begin(method, request);
  };
  waiter_ = std::make_unique<node::RoomWaiter>(service_.loop(), json_room_pause, std::move(retry));
  waiter_->wait(service_.json_streams().room());
}

void GatewayCall::show_page(const http::Request& request) {
  const ServiceOptions& options = service_.options();
  const bool is_metrics = request.path == "/metrics" && options.metrics;
  std::optional<http::Response> page = fixed_page(request.path, options.version);
  const bool is_overview = request.path == "/overview" && options.overview;
  if (request.path == "/dashboard" && options.overview)
    page = http::content_of(Bytes(http::dashboard), "text/html; charset=utf-8");
  if (!page && !is_metrics && !is_overview && !answer_probe(request, {})) {
    return finish({.code = Status::Code::not_found, .text = "Not Found"});
  }
  if (request.method != "GET" && request.method != "HEAD") {
    return respond({.status = 405,
                    .content = {.body = "Method Not Allowed\n", .type = "text/plain", .fields = {{"Allow", "GET"}}}});
  }
  if (page) return respond(std::move(*page));
  const auto respond_as = [weak = weak_from_this()](const char* type) {
    return [weak, type](std::string text) {
      const auto self = weak.lock();
      if (self != nullptr && !self->is_finished()) self->respond(http::content_of(std::move(text), type));
    };
  };
  if (is_metrics) return options.metrics(respond_as(http::metrics_type));
  if (is_overview) {
    set_token(request.token);
    return options.overview(*this, request.get_param_value("groups"), respond_as("application/json"));
  }
  // /livez skips the refresh of the health data, because any process that answers counts as alive.
  if (!options.refresh_health || request.path.starts_with("/livez")) return show_health(request);
  options.refresh_health([weak = weak_from_this(), request] {
    const auto self = weak.lock();
    if (self != nullptr && !self->is_finished()) self->show_health(request);
  });
}

void GatewayCall::show_health(const http::Request& request) {
  const ServiceOptions& options = service_.options();
  const Health health = service_.health();
  if (!options.confirm_health || !relies_on_leader(request, health)) return show_probe(request, health);
  options.confirm_health([weak = weak_from_this(), request](const Health& confirmed) {
    const auto self = weak.lock();
    if (self != nullptr && !self->is_finished()) self->show_probe(request, confirmed);
  });
}

void GatewayCall::show_probe(const http::Request& request, const Health& health) {
  http::Response page = answer_probe(request, health).value_or(http::Response{});
  HealthCounts& counts = *service_.options().health_counts;
  if (request.path == "/health") ++(page.status == 200 ? counts.good : counts.bad);
  respond(std::move(page));
}

void GatewayCall::respond(http::Response response) {
  std::exchange(answer_, nullptr)->respond(response.status, std::move(response.content));
}

void GatewayCall::begin(Method& method, const http::HttpRequest& request) {
  method_ = &method;
  if (!is_stream_) presence_ = service_.presence();
  const auto give = [&](std::string_view text) {
    const std::unique_ptr<google::protobuf::Message> message(method.request->New());
    if (has_more_json_fields(text, service_.limits().message_fields)) {
      finish(too_many_fields());
    } else if (const Result<> parsed = parse_json(text, *message); !parsed) {
      finish({.code = Status::Code::invalid_argument, .text = parsed.error().text});
    } else if (!is_stream_ && message->ByteSizeLong() > service_.limits().request_bytes) {
      finish({.code = Status::Code::invalid_argument, .text = "etcdserver: request is too large"});
    } else {
      if (call_ == nullptr) call_ = method.begin(shared_from_this());
      if (!is_finished() && call_ != nullptr) call_->on_message(*message);
    }
  };
  std::string_view rest = request.body;
  if (is_stream_) {
    while (!is_finished()) {
      const auto object = next_json_object(rest);
      if (!object) break;
      give(*object);
    }
  }
  // An empty body counts as one empty request.
  if (!is_finished() && (call_ == nullptr || !rest.empty())) give(rest);
  if (!is_finished() && call_ != nullptr) call_->on_last_message();
  // The method's begin() may have ended the call before `call_` was set.
  if (is_finished()) service_.destroy_later(std::exchange(call_, nullptr));
}

void GatewayCall::detach() {
  if (counted_call_.is_running()) counted_call_.end(Status::Code::cancelled, service_.now());
  if (timer_ != node::TimerId{}) service_.loop().cancel(std::exchange(timer_, {}));
  answer_ = nullptr;
  stream_.reset();
  waiting_.clear();
  const std::unique_ptr<Call> destroyed = std::exchange(call_, nullptr);
}

void GatewayCall::on_sent() {
  write_waiting();
  if (!is_finished() && call_ != nullptr && queued_bytes() == 0) call_->on_drained();
}

void GatewayCall::check(Instant /*now*/) {
  if (answer_ != nullptr && requires_leader_ && is_stream_ && service_.has_lost_leader()) end(json_no_leader);
}

void GatewayCall::send(const google::protobuf::Message& answer) {
  if (is_finished()) return;
  if (!waiting_.empty()) return send_encoded({piece_of(answer.SerializeAsString())});
  std::string json = to_json(answer);
  if (!answer_->can_hold(json.size())) return finish(too_much_unread());
  if (is_stream_) {
    has_parts_ = true;
    answer_->write_part(Bytes(line_begin).append(json).append(line_end));
  } else {
    unary_answer_ = std::move(json);
  }
}

void GatewayCall::send_encoded(Pieces answer) {
  if (is_finished()) return;
  waiting_bytes_ += size_of(answer);
  waiting_.emplace_back().line_bytes = size_of(answer) > json_step_bytes ? line_bytes_of(answer) : 0;
  for (Piece& piece : answer) waiting_.back().encoded.add(std::move(piece));
  write_waiting();
}

// Converts up to `json_step_bytes` of the first queued answer to JSON, and writes the result. The next part is
// converted only when the client has read this one.
void GatewayCall::write_waiting() {
  if (answer_ == nullptr || waiting_.empty() || answer_->unsent_bytes() > 0 || waiter_ != nullptr) return;
  if (!answer_->has_room()) {
    waiter_ = std::make_unique<node::RoomWaiter>(service_.loop(), json_room_pause, [this] {
      const auto self = shared_from_this();
      if (answer_ != nullptr && !answer_->has_room()) return waiter_->wait(room());
      waiter_.reset();
      write_waiting();
    });
    return waiter_->wait(room());
  }
  for (bool has_written = false; !has_written && answer_ != nullptr;) {
    http::Backlog& first = waiting_.front().encoded;
    if (!writer_) begin_json(first.size(), waiting_.front().line_bytes);
    Bytes encoded;
    first.move_to(encoded, std::min(first.size(), json_step_bytes));
    waiting_bytes_ -= encoded.size();
    if (first.is_empty()) waiting_.pop_front();
    has_written = write_json(encoded);
  }
  if (waiting_.empty() && last_status_) end(*last_status_);
}

void GatewayCall::begin_parts(std::size_t size) {
  if (!is_finished()) begin_json(size, 0);
}

void GatewayCall::begin_parts_of(const Pieces& whole) {
  if (!is_finished()) begin_json(size_of(whole), line_bytes_of(whole));
}

// Returns the size of the HTTP chunk for `answer`. A streaming call sends each answer as one line of JSON in one chunk.
// Returns 0 for a unary call, whose answer may span several chunks.
std::size_t GatewayCall::line_bytes_of(const Pieces& answer) const {
  return is_stream_ ? line_begin.size() + json_size_of(*method_->answer, answer) + line_end.size() : 0;
}

void GatewayCall::begin_json(std::size_t encoded_bytes, std::size_t line_bytes) {
  writer_.emplace(*method_->answer, encoded_bytes);
  line_left_ = line_bytes;
  answer_->join_parts(line_bytes);
}

void GatewayCall::send_part(BytesView part) {
  if (!is_finished() && writer_) write_json(part);
}

// Converts the next bytes of the current answer and writes their JSON. Returns false if nothing was written: the bytes
// complete no field, or they are invalid and the call has ended.
bool GatewayCall::write_json(BytesView encoded) {
  Bytes json(is_stream_ && !is_answer_open_ ? line_begin : "");
  if (!writer_ || !writer_->take(encoded, json)) {
    end({.code = Status::Code::internal,
         .text = "the answer is not a valid " + std::string(method_->answer->GetTypeName())});
    return false;
  }
  is_answer_open_ = !writer_->is_complete();
  if (!is_answer_open_) writer_.reset();
  line_left_ -= std::min(line_left_, json.size());
  if (!is_answer_open_ && is_stream_) {
    // The announced size of the HTTP chunk comes from json_size_of(), which may overestimate. Spaces fill the rest.
    json.append(line_left_ - std::min(line_left_, line_end.size()), ' ');
    json += line_end;
  }
  if (json.empty()) return false;
  has_parts_ = true;
  answer_->write_part(std::move(json));
  return true;
}

void GatewayCall::finish(Status status) {
  if (is_finished()) return;
  if (waiting_.empty()) return end(std::move(status));
  last_status_ = std::move(status);
  service_.destroy_later(std::exchange(call_, nullptr));
}

void GatewayCall::end(Status status) {
  http::HttpAnswer* const answer = std::exchange(answer_, nullptr);
  if (answer == nullptr) return;
  stream_.reset();
  waiting_.clear();
  if (timer_ != node::TimerId{}) service_.loop().cancel(std::exchange(timer_, {}));
  if (status.code == Status::Code::unavailable && deadline_ <= service_.now()) status = json_too_late;
  counted_call_.end(status.code, service_.now());
  service_.destroy_later(std::exchange(call_, nullptr));
  const bool is_good = status.code == Status::Code::ok;
  if (has_parts_ || (is_stream_ && is_good)) {
    answer->join_parts(0);
    if (!is_good) answer->write_part((is_answer_open_ ? "\n" : "") + stream_error_json(status) + "\n");
    return answer->end_parts();
  }
  if (is_good) return answer->respond(200, {.body = unary_answer_.empty() ? "{}" : std::move(unary_answer_)});
  answer->respond(http_status_of(status.code), {.body = is_stream_ ? refused_stream_json(status) : error_json(status)});
}

}  // namespace zraft::etcd
