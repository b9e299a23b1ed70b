// SPDX-License-Identifier: Apache-2.0
//
// See grpc_call.h.
#include "zraft/etcd/transport/grpc_call.h"

#include <array>
#include <span>
#include <utility>

#include "zraft/etcd/transport/http2_session.h"

namespace zraft::etcd {
namespace {

constexpr HttpField status_ok{":status", "200", true};
constexpr HttpField grpc_content_type{"content-type", "application/grpc", true};

// The memory that a refused call occupies until its client has read the error status.
constexpr std::size_t refused_call_bytes = 512;

Status no_leader() { return {.code = Status::Code::unavailable, .text = "etcdserver: no leader"}; }

// True for "application/grpc", also with "+proto" or parameters. Other subtypes do not carry protobuf.
bool has_protobuf(std::string_view type) {
  const std::string_view rest = type.substr(std::string_view("application/grpc").size());
  return rest.empty() || rest == "+proto" || rest.starts_with("+proto;") || rest[0] == ';' || rest[0] == ' ';
}

}  // namespace

GrpcCall::GrpcCall(Http2Session& session, std::int32_t id)
    : Http2Stream(session, id), reader_(session.service().limits().message_bytes) {}

void GrpcCall::begin(const Http2Head& head) {
  Service& service = session()->service();
  if (!has_protobuf(head.content_type)) {
    constexpr std::array<HttpField, 1> unsupported = {{{":status", "415"}}};
    return answer_without_body(unsupported);
  }
  method_ = service.find(head.path);
  if (method_ == nullptr) return finish(service.unimplemented(head.path));
  counted_call_.begin(*method_->counts, service.now());
  call_share_ = service.take_call(*method_, head.size, session()->streams() - 1);
  if (call_share_ == nullptr && !http::is_probe(head.path)) {
    return finish(method_->own_memory
                      ? Status{Status::Code::unavailable, "this node has no memory for this stream; ask another node"}
                      : too_many_calls());
  }
  if (!head.timeout.empty()) {
    const auto timeout = parse_timeout(head.timeout);
    if (!timeout) return finish({.code = Status::Code::internal, .text = "malformed grpc-timeout"});
    deadline_ = service.now() + *timeout;
  }
  if (head.requires_leader && service.lacks_leader()) return finish(no_leader());
  requires_leader_ = head.requires_leader;
  if (!head.token.empty()) set_token(head.token);
  reader_.set_encoding(head.encoding);
  if (method_->is_stream) return begin_call();
  presence_ = service.presence();
}

void GrpcCall::begin_call() {
  call_ = method_->begin(std::static_pointer_cast<GrpcCall>(shared_from_this()));
  // The method's begin() may have ended the call before `call_` was set.
  if (is_finished() && call_ != nullptr) session()->service().destroy_later(std::exchange(call_, nullptr));
}

void GrpcCall::on_data(BytesView data) {
  if (is_finished()) return;
  if (ticket_ != nullptr) ticket_->on_input();
  if (method_->is_stream || admitted_ || (held_.empty() && admit(data))) return read(data);
  hold(data);
}

void GrpcCall::hold(BytesView data) {
  const bool is_queued = announced_length(held_).has_value();
  held_ += data;
  is_paused = true;
  if (!is_queued && (!announced_length(held_) || read_held())) return;
  if (!session()->count_waiting(*this, held_.size())) return finish(too_many_calls());
  if (is_queued) return;
  session()->await_admission([weak = weak_from_this()] {
    const auto self = std::static_pointer_cast<GrpcCall>(weak.lock());
    return self == nullptr || self->is_finished() || self->read_held();
  });
}

// Admits the request that begins with `start`, by reserving memory for it. Returns false if the request must wait for
// memory, or if its gRPC length prefix is incomplete. An oversized request is admitted without a reservation, because
// `reader_` will refuse it.
bool GrpcCall::admit(BytesView start) {
  Service& service = session()->service();
  const std::optional<std::size_t> size = announced_length(start);
  if (!size) return false;
  if (*size <= service.limits().message_bytes && !service.admission()->admit(*size, ticket_)) return false;
  admitted_ = size;
  session()->resume(*this, *size);
  return true;
}

// Tries to reserve memory for the waiting request, and then parses the bytes that were buffered in `held_`. Returns
// false if the request must keep waiting.
bool GrpcCall::read_held() {
  if (!admit(held_)) return false;
  static_cast<void>(session()->count_waiting(*this, 0));
  waited_ = {};
  read(std::exchange(held_, {}));
  if (is_complete_) on_end();
  return true;
}

void GrpcCall::read(BytesView data) {
  while (!is_finished()) {
    auto message = reader_.take(data);
    count(ticket_ == nullptr ? reader_.memory() : 0);
    if (!message) return finish(std::move(message.error()));
    if (!*message) return;
    take(**message);
  }
}

void GrpcCall::take(BytesView message) {
  waited_ = {};
  method_->counts->received_bytes += message.size();
  Service& service = session()->service();
  if (!method_->is_stream) {
    if (call_ != nullptr) {
      return finish({.code = Status::Code::unimplemented, .text = "this method takes one request, not several"});
    }
    if (message.size() > service.limits().request_bytes) {
      return finish({.code = Status::Code::invalid_argument, .text = "etcdserver: request is too large"});
    }
    // Decompression has made the request larger than the memory that was reserved for it, so it needs a new
    // reservation.
    if (message.size() > admitted_) {
      ticket_ = service.admission()->take(message.size());
      if (ticket_ == nullptr) return finish(too_many_calls());
    }
    if (ticket_ != nullptr) ticket_->on_complete();
  }
  if (has_more_fields(*method_->request, message, service.limits().message_fields)) return finish(too_many_fields());
  const google::protobuf::Message* const request = parse_request(*method_, message);
  if (request == nullptr) {
    return finish({.code = Status::Code::internal,
                   .text = "grpc: the request is not a valid " + std::string(method_->request->GetTypeName())});
  }
  if (call_ == nullptr) begin_call();
  if (call_ != nullptr) call_->on_message(*request);
}

void GrpcCall::on_end() {
  is_complete_ = true;
  if (is_finished() || announced_length(held_)) return;
  if (reader_.memory() > 0 || !held_.empty()) {
    return finish({.code = Status::Code::internal, .text = "grpc: the request is cut off"});
  }
  if (call_ == nullptr) {
    return finish({.code = Status::Code::unimplemented, .text = "this method takes one request, and there was none"});
  }
  call_->on_last_message();
}

void GrpcCall::on_gone() {
  if (counted_call_.is_running()) counted_call_.end(Status::Code::cancelled, session()->service().now());
  count(0);
  detach();
  const std::unique_ptr<Call> destroyed = std::exchange(call_, nullptr);
}

void GrpcCall::on_drained() {
  if (!is_finished() && call_ != nullptr) call_->on_drained();
}

void GrpcCall::on_check(Instant now) {
  if (is_finished()) return;
  const Limits& limits = session()->service().limits();
  if (deadline_ < now) {
    return finish({.code = Status::Code::deadline_exceeded, .text = "context deadline exceeded"});
  }
  // Without this check, a watch at a partitioned node would stay silent, and its client would not try another node.
  if (requires_leader_ && method_->is_stream && session()->service().has_lost_leader()) return finish(no_leader());
  const bool is_waiting = reader_.memory() > 0 || !held_.empty() || (call_ == nullptr && !is_complete_);
  waited_ = is_waiting ? waited_ + limits.check_interval : Duration{};
  const bool blocks_others = ticket_ != nullptr && call_ == nullptr && !ticket_->may_go_on(limits.check_interval);
  if (waited_ <= limits.request_time && !blocks_others) return;
  if (announced_length(held_)) return finish({.code = Status::Code::unavailable, .text = http::waited_for_memory});
  finish({.code = Status::Code::deadline_exceeded, .text = "the request did not arrive in time"});
}

void GrpcCall::stop() { finish({.code = Status::Code::unavailable, .text = "etcdserver: server stopped"}); }

void GrpcCall::count(std::size_t memory) {
  if (memory != counted_) session()->count_received(std::exchange(counted_, memory), memory);
}

// Prepares to send a message of `size` bytes, of which `copied` bytes need memory now. Returns false if the call has
// ended, or ends now because the message does not fit.
bool GrpcCall::begin_message(std::size_t size, std::size_t copied) {
  if (is_finished()) return false;
  if (size > answer_bytes_max) {
    finish(answer_too_large(size));
  } else if (!session()->connection().can_hold(copied)) {
    finish(too_much_unread());
  } else if (!has_begun()) {
    constexpr std::array<HttpField, 2> fields = {{status_ok, grpc_content_type}};
    begin_answer(fields);
  }
  if (!is_finished()) method_->counts->sent_bytes += size;
  return !is_finished();
}

void GrpcCall::send(const google::protobuf::Message& answer) {
  const std::size_t size = answer.ByteSizeLong();
  if (!begin_message(size, size)) return;
  const std::size_t before = body().copied_bytes();
  append_message(body().tail(), answer, size);
  on_appended(body().copied_bytes() - before);
}

void GrpcCall::send_encoded(Pieces answer) {
  begin_parts(size_of(answer));
  if (is_finished()) return;
  for (Piece& piece : answer) body().add(std::move(piece));
}

void GrpcCall::begin_parts(std::size_t size) {
  if (!begin_message(size, 0)) return;
  const std::size_t before = body().copied_bytes();
  append_prefix(body().tail(), size);
  on_appended(body().copied_bytes() - before);
}

void GrpcCall::send_part(BytesView part) {
  if (is_finished()) return;
  body().tail() += part;
  on_appended(part.size());
}

bool GrpcCall::has_room() const { return session() == nullptr || session()->connection().has_room(); }

std::shared_ptr<node::RoomSignal> GrpcCall::room_of_port() const {
  return session() == nullptr ? Answers::room_of_port() : session()->service().limits().room_for_answers();
}

void GrpcCall::finish(Status status) {
  if (is_finished()) return;
  counted_call_.end(status.code, session()->service().now());
  session()->service().destroy_later(std::exchange(call_, nullptr));
  Bytes().swap(held_);  // frees the buffer; assigning an empty string would not
  static_cast<void>(session()->count_waiting(*this, 0));
  if (call_share_ == nullptr) count(refused_call_bytes);
  if (!status.text.empty()) text_ = percent_encode(status.text);
  const HttpField number{"grpc-status", number_of(status.code), true};
  const HttpField text{"grpc-message", text_};
  if (has_begun()) {
    const std::array<HttpField, 2> trailers = {{number, text}};
    return end_answer(std::span(trailers).first(text_.empty() ? 1 : 2));
  }
  // The last field lists the supported compressions, for a client that used an unsupported compression.
  const std::array<HttpField, 5> fields = {
      {status_ok, grpc_content_type, number, text, {"grpc-accept-encoding", known_encodings}}};
  const bool is_unimplemented = status.code == Status::Code::unimplemented;
  answer_without_body(std::span(fields).first(is_unimplemented ? 5 : text_.empty() ? 3 : 4));
}

const node::Principal* GrpcCall::client() const { return session() == nullptr ? nullptr : session()->client(); }

std::string GrpcCall::remote() const { return session() == nullptr ? "" : session()->client_address(); }

}  // namespace zraft::etcd
