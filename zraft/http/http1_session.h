// SPDX-License-Identifier: Apache-2.0
//
// One connection of HTTP/1.1. The session answers one request at a time. Pipelined requests wait until the earlier
// requests are answered.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>

#include "zraft/http/application.h"
#include "zraft/http/backlog.h"
#include "zraft/http/http1_reader.h"
#include "zraft/http/protocol.h"

namespace zraft::http {

// The reason phrase of a status, such as "Not Found".
[[nodiscard]] std::string_view reason_of(int status);

class Http1Session final : public Protocol, public HttpAnswer {
 public:
  Http1Session(Application& application, ConnectionControl& connection);
  ~Http1Session() override;
  Http1Session(const Http1Session&) = delete;
  Http1Session& operator=(const Http1Session&) = delete;

  [[nodiscard]] bool receive(BytesView input) override;
  void produce(Bytes& out, std::size_t size_max) override;
  [[nodiscard]] bool end_input() override;
  [[nodiscard]] bool is_over() const override {
    return exchange_ == nullptr && (is_last_ || (is_input_over_ && waiting_.empty() && !is_paused_));
  }
  [[nodiscard]] std::size_t memory() const override {
    return output_.size() + waiting_.size() + (ticket_ == nullptr ? reader_.memory() : 0) + body_size_;
  }
  [[nodiscard]] std::size_t unread_bytes() const override { return output_.size(); }
  [[nodiscard]] std::optional<Duration> silence() const override;
  [[nodiscard]] bool check(Instant now) override;
  void drain_clients() override { is_leaving_ = true; }
  void stop() override;

 private:
  void respond(int status, HttpContent content) override;
  void write_part(Bytes part) override;
  void join_parts(std::size_t size) override { joined_bytes_ = size; }
  void end_parts() override;
  [[nodiscard]] std::size_t unsent_bytes() const override { return output_.size(); }
  [[nodiscard]] bool has_room() const override { return connection_.has_room(); }
  [[nodiscard]] bool can_hold(std::size_t size) const override { return connection_.can_hold(size); }
  [[nodiscard]] const node::Principal* principal() const override { return connection_.client(); }
  [[nodiscard]] std::string client_address() const override { return connection_.client_address(); }

  void take(BytesView& input);
  [[nodiscard]] bool admit();
  void await_admission();
  void refuse_for_memory();
  void start_request();
  void take_waiting();
  void begin_answer(int status, const std::string& type);
  void begin_parts();
  void end_request();

  Application& application_;
  ConnectionControl& connection_;
  Http1Reader reader_;
  // The handler of the current request. Null if no request is being answered.
  std::shared_ptr<Exchange> exchange_;
  bool is_answered_ = false;  // true if the answer is complete, although `exchange_` may still exist
  bool is_head_ = false;      // the request is HEAD, so the answer has no body
  // The size of the current request's body, or 0 if an Admission::Ticket already counts that memory.
  std::size_t body_size_ = 0;
  bool has_parts_ = false;
  std::size_t joined_bytes_ = 0;  // the minimum size of the next chunk
  std::size_t chunk_left_ = 0;    // bytes still to write in the current chunk
  bool is_last_ = false;          // the connection ends after this answer
  // True if the server will stop soon, so the connection ends after answering the next request.
  bool is_leaving_ = false;
  bool is_input_over_ = false;
  Backlog output_;
  Bytes waiting_;          // input that arrived while a request was being answered
  std::size_t taken_ = 0;  // bytes consumed from the front of `waiting_`
  Duration waited_;
  std::shared_ptr<Admission::Ticket> ticket_;  // the memory for the request that is arriving
  bool is_complete_ = false;                   // the request has arrived completely
  bool is_paused_ = false;                     // the request waits for admission
  std::uint64_t last_turn_ = 0;
  node::Lifetime lifetime_;
};

}  // namespace zraft::http
