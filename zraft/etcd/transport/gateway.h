// SPDX-License-Identifier: Apache-2.0
//
// The JSON API: one GatewayCall answers one HTTP/1.1 or HTTP/2 request. The call turns the body into messages for a
// method, and the method's answers into JSON. For a stream, each answer is one line {"result":{...}}. In
// HTTP/1.1 it is also one chunk, because clients such as OpenStack's etcd3gw parse each chunk alone.
//
// The requests of a stream are parsed only when the whole body has arrived. Answers that are already encoded as
// protobuf are queued in that form, and are converted to JSON as the client reads.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "zraft/etcd/messages/json_writer.h"
#include "zraft/etcd/transport/call.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/http/application.h"
#include "zraft/http/backlog.h"
#include "zraft/http/request.h"

namespace zraft::etcd {

class GatewayCall final : public http::Exchange, public Answers, public std::enable_shared_from_this<GatewayCall> {
 public:
  // `answer` must live until the call has ended, or until detach().
  GatewayCall(Service& service, http::HttpAnswer& answer) : service_(service), answer_(&answer) {}

  void start(http::HttpRequest raw) override;
  void detach() override;  // also destroys the call
  void on_sent() override;
  void check(Instant now) override;  // ends a streaming call that requires a leader, if this node has lost its leader
  void stop() override { end({.code = Status::Code::unavailable, .text = "etcdserver: server stopped"}); }

  void send(const google::protobuf::Message& answer) override;
  void send_encoded(Pieces answer) override;
  void begin_parts(std::size_t size) override;
  void begin_parts_of(const Pieces& whole) override;
  void send_part(BytesView part) override;
  void finish(Status status) override;  // takes effect after the waiting answers are sent
  [[nodiscard]] std::size_t queued_bytes() const override {
    return answer_ == nullptr ? 0 : waiting_bytes_ + answer_->unsent_bytes();
  }
  [[nodiscard]] bool has_room() const override { return answer_ == nullptr || answer_->has_room(); }
  [[nodiscard]] std::shared_ptr<node::RoomSignal> room_of_port() const override {
    return service_.limits().room_for_answers();
  }
  [[nodiscard]] const node::Principal* client() const override {
    return answer_ == nullptr ? nullptr : answer_->principal();
  }
  [[nodiscard]] bool is_json() const override { return true; }
  [[nodiscard]] std::string remote() const override { return answer_ == nullptr ? "" : answer_->client_address(); }
  [[nodiscard]] Instant deadline() const override { return deadline_; }

 private:
  struct Waiting {
    http::Backlog encoded;
    // The size of the one HTTP chunk that holds a large answer of a streaming call. If 0, each step of the conversion
    // to JSON is its own chunk. A small answer takes only one step.
    std::size_t line_bytes = 0;
  };

  void show_page(const http::Request& request);
  void show_health(const http::Request& request);
  void show_probe(const http::Request& request, const Health& health);
  void respond(http::Response response);
  void begin_in_turn(Method& method, http::HttpRequest request);
  void begin(Method& method, const http::HttpRequest& request);
  [[nodiscard]] bool is_finished() const { return answer_ == nullptr || last_status_.has_value(); }
  void write_waiting();
  [[nodiscard]] std::size_t line_bytes_of(const Pieces& answer) const;
  void begin_json(std::size_t encoded_bytes, std::size_t line_bytes);
  bool write_json(BytesView encoded);
  void end(Status status);

  Service& service_;
  http::HttpAnswer* answer_;  // null: the call has ended, or the client has gone
  const Method* method_ = nullptr;
  std::unique_ptr<Call> call_;
  CountedCall counted_call_;
  Service::Presence presence_;
  node::Allowance::Share stream_;
  // The memory reserved for the call and for its request, until this object is destroyed. While the group still works
  // on the request, this object stays alive, so the memory stays reserved.
  node::Allowance::Share call_share_;
  node::Allowance::Share request_share_;
  Instant deadline_ = Instant::never();
  node::TimerId timer_;  // fires at the deadline
  bool requires_leader_ = false;
  bool is_stream_ = false;
  bool has_parts_ = false;  // true once a first part of the HTTP response has been written
  Bytes unary_answer_;
  std::list<Waiting> waiting_;
  std::size_t waiting_bytes_ = 0;
  // Set while the call waits for a slot in Service::json_streams(), or for backpressure to end.
  std::unique_ptr<node::RoomWaiter> waiter_;
  std::optional<JsonWriter> writer_;   // writes the answer that is in progress
  bool is_answer_open_ = false;        // the JSON of the current answer is partly written
  std::size_t line_left_ = 0;          // bytes still to be written to the current answer's HTTP chunk
  std::optional<Status> last_status_;  // the final status, sent after the waiting answers
};

}  // namespace zraft::etcd
