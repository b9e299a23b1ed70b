// SPDX-License-Identifier: Apache-2.0
//
// See http2_gateway_call.h.
#include "zraft/etcd/transport/http2_gateway_call.h"

#include <array>
#include <charconv>
#include <utility>
#include <vector>

#include "zraft/etcd/messages/json_format.h"
#include "zraft/etcd/transport/gateway_routes.h"
#include "zraft/etcd/transport/http2_session.h"

namespace zraft::etcd {
namespace {

constexpr HttpField json_content_type{"content-type", "application/json"};
constexpr std::size_t json_stream_bytes = 1'024;

}  // namespace

void Http2GatewayCall::begin(const Http2Head& head) {
  count_overhead(json_stream_bytes + head.size);
  request_ = {.method = head.method,
              .path = head.path,
              .host = head.authority,
              .origin = head.origin,
              .timeout = head.timeout,
              .requires_leader = head.requires_leader,
              .token = head.token};
  std::size_t length = 0;
  const char* const end = head.length.data() + head.length.size();
  if (std::from_chars(head.length.data(), end, length).ec == std::errc()) length_ = length;
}

void Http2GatewayCall::refuse(Status status) {
  if (session() == nullptr || is_answered()) return;
  if (call_ != nullptr) return call_->finish(std::move(status));
  count_overhead(json_stream_bytes);
  respond(http_status_of(status.code), {.body = error_json(status)});
}

void Http2GatewayCall::on_data(BytesView data) {
  if (is_answered()) return;
  const Service& service = session()->service();
  if (request_.body.size() + data.size() > service.limits().body_bytes) {
    return respond(413, service.explain({.status = 413}));
  }
  if (length_ && request_.body.size() + data.size() > *length_) {
    return respond(400, service.explain({.text = "the body is longer than its Content-Length"}));
  }
  request_.body += data;
  if (ticket_ != nullptr) ticket_->on_input();
  go_on();
}

void Http2GatewayCall::on_end() {
  is_complete_ = true;
  if (!is_answered()) go_on();
}

// Tries to reserve memory for the body. Returns false if the request must wait. A small body gets its reservation only
// when it is complete, because a body without Content-Length may still grow.
bool Http2GatewayCall::admit() {
  Service& service = session()->service();
  const bool is_small = request_.body.size() <= http::Admission::small_bytes;
  if (ticket_ != nullptr || (is_small && !is_complete_)) return true;
  const std::size_t size =
      is_complete_ ? request_.body.size() : std::min(length_.value_or(SIZE_MAX), service.limits().body_bytes);
  if (!service.admission()->admit(size, ticket_)) return false;
  static_cast<void>(session()->count_waiting(*this, 0));
  session()->resume(*this, size);
  return true;
}

// Starts the call if the request is admitted and its body is complete. Otherwise this function runs again later.
void Http2GatewayCall::go_on() {
  if (!is_paused && !admit()) {
    is_paused = true;
    session()->await_admission([weak = weak_from_this()] {
      const auto self = std::static_pointer_cast<Http2GatewayCall>(weak.lock());
      if (self == nullptr || self->session() == nullptr || self->is_answered()) return true;
      if (!self->admit()) return false;
      self->waited_ = {};
      self->go_on();
      return true;
    });
  }
  const std::size_t counted = is_paused || is_complete_ || ticket_ != nullptr ? 0 : request_.body.size();
  session()->count_received(std::exchange(counted_, counted), counted);
  if (is_paused && !session()->count_waiting(*this, request_.body.size())) return refuse(too_many_calls());
  if (is_paused || !is_complete_) return;
  call_ = std::make_shared<GatewayCall>(session()->service(), *this);
  http::HttpRequest request = std::exchange(request_, {});
  request_.method = request.method;  // respond() still needs the method, to omit the body for HEAD
  if (ticket_ != nullptr) ticket_->on_complete();
  request.memory = std::move(ticket_);
  call_->start(std::move(request));
  if (!is_answered()) count_overhead(0);
}

void Http2GatewayCall::count_overhead(std::size_t bytes) {
  session()->count_received(std::exchange(overhead_, bytes), bytes);
}

void Http2GatewayCall::on_gone() {
  session()->count_received(std::exchange(counted_, 0), 0);
  count_overhead(0);
  detach();
  if (call_ != nullptr) call_->detach();
}

void Http2GatewayCall::on_drained() {
  if (call_ != nullptr) call_->on_sent();
}

void Http2GatewayCall::on_check(Instant now) {
  if (call_ != nullptr) return call_->check(now);
  const Limits& limits = session()->service().limits();
  waited_ = waited_ + limits.check_interval;
  const bool blocks_others = ticket_ != nullptr && !ticket_->may_go_on(limits.check_interval);
  if (waited_ <= limits.request_time && !blocks_others) return;
  if (is_paused) return refuse({.code = Status::Code::unavailable, .text = http::waited_for_memory});
  refuse({.code = Status::Code::deadline_exceeded, .text = "the request did not arrive in time"});
}

void Http2GatewayCall::respond(int status, http::HttpContent content) {
  Bytes().swap(request_.body);  // frees a refused request's body; an assignment would keep the memory
  ticket_ = nullptr;
  const std::string status_text = std::to_string(status);
  const std::string size = std::to_string(content.body.size());
  const std::string date = session()->date();
  std::vector<HttpField> fields = {{":status", status_text}, {"content-type", content.type}, {"content-length", size}};
  if (!date.empty()) fields.push_back({"date", date});
  for (const auto& [name, value] : content.fields) fields.push_back({name, value});  // nghttp2 makes names lower case
  if (request_.method == "HEAD") return answer_without_body(fields);
  begin_answer(fields);
  append(content.body);
  end_answer({});
}

void Http2GatewayCall::write_part(Bytes part) {
  if (!has_begun()) {
    constexpr std::array<HttpField, 2> fields = {{{":status", "200"}, json_content_type}};
    begin_answer(fields);
  }
  append(part);
}

void Http2GatewayCall::end_parts() {
  if (!has_begun()) write_part({});
  end_answer({});
}

void Http2GatewayCall::append(BytesView part) {
  body().tail() += part;
  on_appended(part.size());
}

bool Http2GatewayCall::has_room() const { return session()->connection().has_room(); }

bool Http2GatewayCall::can_hold(std::size_t size) const { return session()->connection().can_hold(size); }

const node::Principal* Http2GatewayCall::principal() const { return session()->client(); }

std::string Http2GatewayCall::client_address() const { return session()->client_address(); }

}  // namespace zraft::etcd
