// SPDX-License-Identifier: Apache-2.0
//
// One request to the admin port, and the channel for its response. Everything runs on the loop of the server. A handler
// keeps the pointer to the call until it has answered. So a request that waits, for a lock or for the next event, needs
// no thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/admin/json.h"
#include "zraft/base/move_only_function.h"
#include "zraft/http/request.h"
#include "zraft/net/requester.h"

namespace zraft::http {

class HttpServer;

class Call final : public Exchange, public std::enable_shared_from_this<Call> {
 public:
  // The call holds the token `presence` until it has answered or has begun to send events. A stopping server waits
  // until all such tokens are released.
  Call(HttpServer& server, HttpAnswer& back, std::shared_ptr<const char> presence);

  [[nodiscard]] Request& request() { return request_; }
  // Returns the client's identity. It is empty without TLS.
  [[nodiscard]] const net::Requesters& requesters() const { return requesters_; }
  // True if the client has closed the connection, or at least its sending side.
  [[nodiscard]] bool is_left() const { return back_ == nullptr || is_input_over_; }

  // --- a single answer; a second answer is ignored ---

  void answer(Response response);
  void answer(const client::Json& json, int status = 200);
  void refuse(const Error& error);
  // `make` returns an answer of about `size` bytes. For a large answer, `make` runs on another thread, so that other
  // requests need not wait.
  void answer(std::size_t size, MoveOnlyFunction<Response()> make);
  // Adds a callback that records the outcome of the request in the audit log.
  void audit(MoveOnlyFunction<void(const Error& outcome)> audited) { audited_.push_back(std::move(audited)); }

  // Call before a long wait. Returns false, and refuses the call, if too many requests are waiting already.
  [[nodiscard]] bool may_wait();
  // Keeps `thing` alive until the call ends.
  void keep(std::shared_ptr<void> thing) { kept_.push_back(std::move(thing)); }

  // --- instead of an answer: server-sent events, until the client disconnects or end_events() is called ---

  // Starts the event stream. `end` is called once, when the stream ends.
  void begin_events(std::function<void()> end);
  void send_event(const client::Json& event);
  void end_events();

 private:
  void start(HttpRequest request) override;
  void detach() override;
  [[nodiscard]] bool end_input() override { return is_input_over_ = true; }
  void check(Instant now) override;
  [[nodiscard]] std::string type_of_parts() const override { return "text/event-stream"; }
  void send(Response response);

  HttpServer& server_;
  // The object that sends the response. Null once the client has its answer, or has gone.
  HttpAnswer* back_;
  net::Requesters requesters_;
  std::shared_ptr<const char> presence_;
  Request request_;
  std::vector<MoveOnlyFunction<void(const Error&)>> audited_;
  std::vector<std::shared_ptr<void>> kept_;
  bool is_input_over_ = false;
  bool is_quiet_ = false;  // true if no event was sent since the last check()
  std::function<void()> end_events_;
};
using CallPtr = std::shared_ptr<Call>;

}  // namespace zraft::http
