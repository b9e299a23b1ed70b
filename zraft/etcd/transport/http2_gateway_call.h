// SPDX-License-Identifier: Apache-2.0
//
// One request of the JSON API over HTTP/2. See gateway.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "zraft/etcd/transport/gateway.h"
#include "zraft/etcd/transport/http2_stream.h"
#include "zraft/http/admission.h"

namespace zraft::etcd {

class Http2GatewayCall final : public Http2Stream, public http::HttpAnswer {
 public:
  Http2GatewayCall(Http2Session& session, std::int32_t id) : Http2Stream(session, id) {}

  void begin(const Http2Head& head) override;
  void refuse(Status status) override;
  void on_data(BytesView data) override;
  void on_end() override;
  void on_gone() override;
  void on_drained() override;
  void on_check(Instant now) override;
  void stop() override { refuse({.code = Status::Code::unavailable, .text = "etcdserver: server stopped"}); }

 private:
  void respond(int status, http::HttpContent content) override;
  void write_part(Bytes part) override;
  void end_parts() override;
  [[nodiscard]] std::size_t unsent_bytes() const override { return unsent().size(); }
  [[nodiscard]] bool has_room() const override;
  [[nodiscard]] bool can_hold(std::size_t size) const override;
  [[nodiscard]] const node::Principal* principal() const override;
  [[nodiscard]] std::string client_address() const override;

  [[nodiscard]] bool admit();
  void go_on();
  void append(BytesView part);
  void count_overhead(std::size_t bytes);

  http::HttpRequest request_;
  std::shared_ptr<GatewayCall> call_;  // null until the request is complete
  Duration waited_;                    // how long the stream has waited for the request to arrive in full
  // The memory reserved for the body. Passes to `call_` with the request.
  std::shared_ptr<http::Admission::Ticket> ticket_;
  // The memory of this stream and its headers, as reported to Http2Session::count_received(). 0 while `call_` runs,
  // because `call_` has its own reservation.
  std::size_t overhead_ = 0;
  // The size of the partly received body, as reported to Http2Session::count_received(). 0 while the request has a
  // memory reservation or waits for one, because the body then counts as admitted or waiting bytes.
  std::size_t counted_ = 0;
  std::optional<std::size_t> length_;  // the value of Content-Length, if the client sent it
  bool is_complete_ = false;
};

}  // namespace zraft::etcd
