// SPDX-License-Identifier: Apache-2.0
//
// See call.h.
#include "zraft/http/call.h"

#include "zraft/http/api.h"
#include "zraft/http/compression.h"
#include "zraft/http/http_server.h"

namespace zraft::http {
namespace {

constexpr std::size_t small_max = 256;                          // a smaller answer is not compressed
constexpr std::size_t events_bytes_max = std::size_t{4} << 20;  // limit for events that the client has not read

void compress(HttpContent& content) {
  Bytes packed = gzip(content.body);
  if (packed.empty()) return;
  content.body = std::move(packed);
  content.coding = "gzip";
}

}  // namespace

Call::Call(HttpServer& server, HttpAnswer& back, std::shared_ptr<const char> presence)
    : server_(server), back_(&back), presence_(std::move(presence)) {
  if (back.principal() != nullptr)
    requesters_ = {std::make_shared<net::Requester>(*back.principal(), back.client_address())};
}

void Call::start(HttpRequest request) {
  request_ = Request{std::move(request)};
  read_address(std::exchange(request_.path, {}), request_);
  server_.serve(shared_from_this());
}

void Call::detach() {
  back_ = nullptr;
  if (const auto end = std::exchange(end_events_, nullptr)) end();
}

// --- one answer ---

void Call::answer(Response response) {
  for (auto& audited : std::exchange(audited_, {})) audited(response.refusal);
  const std::size_t size = response.content.body.size();
  const bool is_packed = size >= small_max && request_.accepted.contains("gzip") && server_.has_room_for_work();
  if (!is_packed) return send(std::move(response));
  const auto packed = std::make_shared<Response>(std::move(response));
  server_.work(
      size, [packed] { compress(packed->content); },
      [self = shared_from_this(), packed] { self->send(std::move(*packed)); });
}

void Call::answer(const client::Json& json, int status) { answer(response_of(json, status)); }

void Call::refuse(const Error& error) { answer(refusal_of(error)); }

void Call::answer(std::size_t size, MoveOnlyFunction<Response()> make) {
  const auto made = std::make_shared<Response>(failure());
  server_.work(
      size, [made, make = std::move(make)]() mutable { *made = make(); },
      [self = shared_from_this(), made] { self->answer(std::move(*made)); });
}

void Call::send(Response response) {
  presence_.reset();
  if (HttpAnswer* back = std::exchange(back_, nullptr)) back->respond(response.status, std::move(response.content));
}

bool Call::may_wait() {
  std::shared_ptr<void> place = server_.place_to_wait();
  if (place == nullptr) {
    refuse({Code::busy, "too many requests wait at this node: try again, or ask another node"});
    return false;
  }
  keep(std::move(place));
  return true;
}

// --- events ---

void Call::begin_events(std::function<void()> end) {
  presence_.reset();
  end_events_ = std::move(end);
}

void Call::send_event(const client::Json& event) {
  // The client has gone, perhaps even before begin_events(), so end the stream now.
  if (back_ == nullptr) return detach();
  Bytes text = "data: " + client::line_of(event) + "\n";
  const bool is_slow = back_->unsent_bytes() > 0 && back_->unsent_bytes() + text.size() > events_bytes_max;
  if (is_slow) text = "data: " + client::line_of(ending_of({Code::busy, "events are read too slowly"})) + "\n";
  is_quiet_ = false;
  back_->write_part(std::move(text));
  if (is_slow) end_events();
}

void Call::end_events() {
  if (back_ != nullptr) back_->end_parts();
  detach();
}

// Sends an SSE comment on an idle stream, to detect a client that has gone.
void Call::check(Instant /*now*/) {
  if (end_events_ == nullptr) return;
  if (std::exchange(is_quiet_, true)) back_->write_part(":\n\n");
}

}  // namespace zraft::http
