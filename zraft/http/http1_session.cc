// SPDX-License-Identifier: Apache-2.0
//
// See http1_session.h.
#include "zraft/http/http1_session.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>

namespace zraft::http {
namespace {

constexpr std::size_t waiting_share = 8;  // pipelined requests of a connection may use 1/8 of Limits::memory_bytes
constexpr std::size_t output_max = std::size_t{1} << 20;  // with this much unsent output, further requests wait

}  // namespace

std::string_view reason_of(int status) {
  switch (status) {
    case 200: return "OK";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 413: return "Content Too Large";
    case 414: return "URI Too Long";
    case 415: return "Unsupported Media Type";
    case 417: return "Expectation Failed";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 499: return "Client Closed Request";
    case 501: return "Not Implemented";
    case 503: return "Service Unavailable";
    case 507: return "Insufficient Storage";
    case 504: return "Gateway Timeout";
    case 505: return "HTTP Version Not Supported";
    default: return "Internal Server Error";
  }
}

Http1Session::Http1Session(Application& application, ConnectionControl& connection)
    : application_(application), connection_(connection), reader_(application.limits()) {}

Http1Session::~Http1Session() {
  if (exchange_ != nullptr) exchange_->detach();
}

bool Http1Session::receive(BytesView input) {
  if (ticket_ != nullptr) ticket_->on_input();
  if (waiting_.empty()) take(input);
  if (is_last_ || input.empty()) return true;
  waiting_ += input;
  return waiting_.size() - taken_ <= application_.limits().memory_bytes.size() / waiting_share;
}

// Starts the requests in `input` in order, and stops at the first one that is not answered at once.
void Http1Session::take(BytesView& input) {
  while (!input.empty() && exchange_ == nullptr && !is_last_ && !is_paused_ && output_.size() < output_max) {
    // The timeout covers the arrival of the whole request, so restart it only when a request begins.
    if (reader_.is_between_requests()) waited_ = {};
    const auto taken = reader_.take(input);
    is_head_ = reader_.request().method == "HEAD";
    if (!taken) {
      is_last_ = true;
      return respond(taken.error().status, application_.explain(taken.error()));
    }
    is_complete_ = *taken;
    if (!admit()) return await_admission();
    start_request();
  }
}

// Reserves memory for the body of the arriving request. Returns false if the request must wait for memory. A small body
// gets its reservation only when it is complete, because a chunked body's final size is unknown until then.
bool Http1Session::admit() {
  const Admission* const admission = application_.admission();
  const std::size_t size = reader_.body_bytes(Admission::small_bytes);
  if (admission == nullptr || ticket_ != nullptr || connection_.is_spare()) return true;
  return (size <= Admission::small_bytes && !is_complete_) || admission->admit(size, ticket_);
}

void Http1Session::await_admission() {
  auto socket = application_.admission()->take_for_socket(reader_.body_bytes(Admission::small_bytes));
  if (socket == nullptr) return refuse_for_memory();
  is_paused_ = true;
  connection_.pause(true);
  application_.admission()->await(last_turn_, [this, life = lifetime_.watch(), socket = std::move(socket)] {
    if (life.is_over() || is_last_) return true;
    if (!admit()) return false;
    is_paused_ = false;
    waited_ = {};
    connection_.pause(false);
    start_request();
    connection_.want_flush();  // this schedules produce(), which also handles the input that was buffered meanwhile
    return true;
  });
}

void Http1Session::refuse_for_memory() {
  is_last_ = true;
  waited_ = {};
  respond(503, application_.explain({.status = 503, .text = waited_for_memory}));
}

// Sends "100 Continue" if the client waits for it, and starts the request once it is complete.
void Http1Session::start_request() {
  if (reader_.take_expectation()) {
    output_.tail() += "HTTP/1.1 100 Continue\r\n\r\n";
    connection_.want_flush();
  }
  if (!is_complete_) return;
  is_last_ = is_leaving_ || !reader_.keeps_alive() || connection_.is_spare();
  if (connection_.is_spare() && !is_for_spares(reader_.request().path)) {
    return respond(503, application_.explain({.status = 503, .text = too_many_connections}));
  }
  is_answered_ = false;
  HttpRequest request = reader_.take_request();
  if (ticket_ != nullptr) ticket_->on_complete();
  request.memory = std::move(ticket_);
  body_size_ = request.memory == nullptr ? request.body.size() : 0;
  exchange_ = application_.begin(*this);
  const auto exchange = exchange_;
  exchange->start(std::move(request));
  if (is_answered_) end_request();
}

// Handles the input in `waiting_`. To save copying, drops the consumed bytes only when they are half of the buffer.
void Http1Session::take_waiting() {
  BytesView input = BytesView(waiting_).substr(taken_);
  take(input);
  if (is_last_) input = {};
  taken_ = waiting_.size() - input.size();
  if (taken_ < input.size()) return;
  Bytes(input).swap(waiting_);  // swap to free the old buffer, because an assignment would keep its capacity
  taken_ = 0;
}

void Http1Session::end_request() {
  // The answer to HEAD has no body, so stop a handler that would go on writing parts of one.
  if (is_head_ && has_parts_) exchange_->detach();
  exchange_ = nullptr;
  has_parts_ = false;
  body_size_ = 0;
  waited_ = {};
  reader_.next();
}

// Called when the client has closed its sending side. Returns true if an answer will still be sent. A request in
// progress continues, because programs such as nc close their sending side right after the request.
bool Http1Session::end_input() {
  is_input_over_ = true;
  if (exchange_ == nullptr) return !output_.is_empty();
  return exchange_->end_input();
}

std::optional<Duration> Http1Session::silence() const {
  return exchange_ == nullptr && !is_paused_ ? std::optional(waited_) : std::nullopt;
}

// produce() may destroy `exchange_`, the handler of an answered request. That is safe: produce() runs in its own loop
// task, so no function of the handler is on the stack.
void Http1Session::produce(Bytes& out, std::size_t size_max) {
  if (exchange_ != nullptr && is_answered_) end_request();
  if (exchange_ == nullptr && !waiting_.empty() && !is_paused_) take_waiting();
  if (output_.is_empty()) return;
  output_.move_to(out, std::min(output_.size(), size_max));
  // Sending output restarts the idle timeout. But if a new request is arriving, `waited_` times that request instead.
  if (reader_.is_between_requests()) waited_ = {};
  if (!output_.is_empty()) return;
  if (exchange_ != nullptr && !is_answered_) exchange_->on_sent();
  if (exchange_ == nullptr && !waiting_.empty() && !is_paused_) connection_.want_flush();
}

bool Http1Session::check(Instant now) {
  if (exchange_ != nullptr) {
    exchange_->check(now);
    return true;
  }
  const Limits& limits = application_.limits();
  waited_ = waited_ + limits.check_interval;
  if (is_paused_ && !is_last_ && waited_ > limits.request_time) refuse_for_memory();
  if (ticket_ != nullptr && !ticket_->may_go_on(limits.check_interval)) return false;
  return waited_ <= (reader_.is_between_requests() ? limits.idle_time : limits.request_time);
}

void Http1Session::stop() {
  is_last_ = true;
  if (exchange_ != nullptr) exchange_->stop();
}

void Http1Session::begin_answer(int status, const std::string& type) {
  output_.tail() += (reader_.is_http_1_0() ? "HTTP/1.0 " : "HTTP/1.1 ") + std::to_string(status) + ' ';
  output_.tail() += reason_of(status);
  output_.tail() += "\r\nContent-Type: " + type + "\r\n";
  if (const std::string date = connection_.date(); !date.empty()) output_.tail() += "Date: " + date + "\r\n";
}

void Http1Session::respond(int status, HttpContent content) {
  begin_answer(status, content.type);
  for (const auto& [name, value] : content.fields) output_.tail() += name + ": " + value + "\r\n";
  if (!content.coding.empty()) output_.tail() += "Content-Encoding: " + content.coding + "\r\n";
  if (status == 501) output_.tail() += "Allow: POST\r\n";
  if (is_last_) {
    output_.tail() += "Connection: close\r\n";
  } else if (reader_.is_http_1_0()) {
    output_.tail() += "Connection: keep-alive\r\n";
  }
  output_.tail() += "Content-Length: " + std::to_string(content.body.size()) + "\r\n\r\n";
  if (!is_head_) output_.tail() += content.body;
  is_answered_ = true;
  connection_.want_flush();
}

void Http1Session::begin_parts() {
  if (std::exchange(has_parts_, true)) return;
  // HTTP/1.0 has no chunks, so the end of the connection marks the end of the body.
  if (reader_.is_http_1_0()) is_last_ = true;
  begin_answer(200, exchange_->type_of_parts());
  if (!reader_.is_http_1_0()) output_.tail() += "Transfer-Encoding: chunked\r\n";
  output_.tail() += is_last_ ? "Connection: close\r\n\r\n" : "\r\n";
}

void Http1Session::write_part(Bytes part) {
  if (is_head_) return end_parts();
  begin_parts();
  connection_.want_flush();
  if (reader_.is_http_1_0()) {
    output_.tail() += part;
    return;
  }
  for (BytesView rest = part; !rest.empty();) {
    if (chunk_left_ == 0) {
      chunk_left_ = std::max(rest.size(), std::exchange(joined_bytes_, 0));
      std::array<char, 24> size{};
      std::snprintf(size.data(), size.size(), "%zx\r\n", chunk_left_);
      output_.tail() += size.data();
    }
    const BytesView fitting = rest.substr(0, chunk_left_);
    output_.tail() += fitting;
    rest.remove_prefix(fitting.size());
    chunk_left_ -= fitting.size();
    if (chunk_left_ == 0) output_.tail() += "\r\n";
  }
}

void Http1Session::end_parts() {
  begin_parts();
  joined_bytes_ = 0;
  if (chunk_left_ != 0) {
    is_last_ = true;
  } else if (!reader_.is_http_1_0() && !is_head_) {
    output_.tail() += "0\r\n\r\n";
  }
  is_answered_ = true;
  connection_.want_flush();
}

}  // namespace zraft::http
