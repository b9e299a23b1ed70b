// SPDX-License-Identifier: Apache-2.0
//
// One connection of HTTP/2. nghttp2 keeps the state of the protocol; this file connects its callbacks to the streams.
//
// nghttp2 has its own buffer for frames, but the bodies of answers go from the stream to the output directly.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "zraft/etcd/transport/http2_stream.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/http/protocol.h"

struct nghttp2_session;

namespace zraft::etcd {

class Http2Session final : public http::Protocol {
 public:
  Http2Session(Service& service, http::ConnectionControl& connection);
  ~Http2Session() override;
  Http2Session(const Http2Session&) = delete;
  Http2Session& operator=(const Http2Session&) = delete;

  [[nodiscard]] bool receive(BytesView input) override;
  void produce(Bytes& out, std::size_t size_max) override;
  [[nodiscard]] bool is_over() const override;
  [[nodiscard]] std::size_t memory() const override { return received_bytes_ + unsent_bytes_; }
  [[nodiscard]] std::size_t unread_bytes() const override { return unsent_bytes_; }
  [[nodiscard]] bool check(Instant now) override;
  void drain_clients() override;
  void stop() override;

  // The streams of this session call the following functions.
  [[nodiscard]] Service& service() const { return service_; }
  [[nodiscard]] const node::Principal* client() const { return connection_.client(); }
  [[nodiscard]] std::string client_address() const { return connection_.client_address(); }
  [[nodiscard]] std::string date() const { return connection_.date(); }
  [[nodiscard]] const http::ConnectionControl& connection() const { return connection_; }
  void submit_head(Http2Stream& stream, std::span<const HttpField> fields, bool has_body);
  void on_appended(Http2Stream& stream, std::size_t size);
  // Called when memory has been reserved for a stream's request. Lets the client send again, by acknowledging the input
  // that arrived during the wait. Also widens the stream's flow-control window if `request_bytes` exceeds it.
  void resume(Http2Stream& stream, std::size_t request_bytes);
  [[nodiscard]] std::size_t streams() const { return streams_.size(); }
  // Records that a stream now buffers `bytes` while it waits for admission. Returns false, and records nothing, if that
  // would exceed Limits::waiting_bytes.
  [[nodiscard]] bool count_waiting(Http2Stream& stream, std::size_t bytes);
  void await_admission(MoveOnlyFunction<bool()> retry) { service_.admission()->await(last_turn_, std::move(retry)); }
  // Records that the memory of an incomplete request has changed from `before` to `now`.
  void count_received(std::size_t before, std::size_t now) { received_bytes_ += now - before; }

 private:
  struct Callbacks;
  // The state of this connection while the service is not ready (Service::holds()). The connection first waits
  // silently. After a timeout it serves the requests that have arrived, or, if there are none, dismisses the client
  // with GOAWAY.
  enum class Hold : std::uint8_t { waits, serves, dismisses, has_dismissed };

  [[nodiscard]] bool take_ping(std::span<const std::uint8_t, 8> content);
  void answer_probe();
  void end_hold();
  void open_stream(std::int32_t id, bool is_complete);
  void close_stream(Http2Stream& stream);
  [[nodiscard]] Http2Stream* find(std::int32_t id) const;

  Service& service_;
  http::ConnectionControl& connection_;
  nghttp2_session* session_ = nullptr;
  Hold hold_ = Hold::waits;
  Http2Head head_;  // the headers of the request that is arriving
  std::vector<std::shared_ptr<Http2Stream>> streams_;
  std::vector<std::weak_ptr<Http2Stream>> drained_;
  Bytes* output_ = nullptr;  // set only during produce()
  std::size_t output_max_ = 0;
  std::size_t received_bytes_ = 0;
  node::Allowance::Charge waiting_bytes_{service_.limits().waiting_bytes};
  std::uint64_t last_turn_ = 0;
  // Unsent bytes of answers. Excludes the pieces added with http::Backlog::add(), which their creator accounts for.
  std::size_t unsent_bytes_ = 0;
  std::size_t sent_since_probe_ = 0;  // bytes of answers sent since answer_probe() last acknowledged a ping
  // True while the server withholds the acknowledgement of a BDP ping. Go's gRPC sizes its window with such pings.
  bool has_probe_ = false;
  bool has_settings_ = false;  // the client's SETTINGS frame has arrived
  Duration age_;
};

}  // namespace zraft::etcd
