// SPDX-License-Identifier: Apache-2.0
//
// One gRPC call: reads the messages of the request body, and sends the answers. A unary call begins when its request is
// complete. A streaming call begins at once.
//
// The prefix of a unary request gives its size. The request then waits until the service has memory for it (admission).
// Meanwhile the stream's flow-control window is not renewed, so the client stops sending.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/etcd/transport/call.h"
#include "zraft/etcd/transport/grpc_format.h"
#include "zraft/etcd/transport/http2_stream.h"
#include "zraft/etcd/transport/service.h"
#include "zraft/http/admission.h"

namespace zraft::etcd {

class GrpcCall final : public Http2Stream, public Answers {
 public:
  GrpcCall(Http2Session& session, std::int32_t id);

  void begin(const Http2Head& head) override;
  void refuse(Status status) override { finish(std::move(status)); }
  void on_data(BytesView data) override;
  void on_end() override;
  void on_gone() override;
  void on_drained() override;
  void on_check(Instant now) override;
  void stop() override;

  void send(const google::protobuf::Message& answer) override;
  void send_encoded(Pieces answer) override;
  void begin_parts(std::size_t size) override;
  void send_part(BytesView part) override;
  void finish(Status status) override;
  [[nodiscard]] std::size_t queued_bytes() const override { return unsent().size(); }
  [[nodiscard]] bool has_room() const override;
  [[nodiscard]] std::shared_ptr<node::RoomSignal> room_of_port() const override;
  [[nodiscard]] const node::Principal* client() const override;
  [[nodiscard]] std::string remote() const override;
  [[nodiscard]] Instant deadline() const override { return deadline_; }

 private:
  [[nodiscard]] bool is_finished() const { return session() == nullptr || is_answered(); }
  void begin_call();
  [[nodiscard]] bool begin_message(std::size_t size, std::size_t copied);
  void hold(BytesView data);
  [[nodiscard]] bool admit(BytesView start);
  [[nodiscard]] bool read_held();
  void read(BytesView data);
  void take(BytesView message);
  void count(std::size_t memory);

  Method* method_ = nullptr;
  CountedCall counted_call_;
  Service::Presence presence_;
  std::unique_ptr<Call> call_;
  // The memory reserved for the call, until this object is destroyed. While the group still works on the request, this
  // object stays alive, so the memory stays reserved.
  node::Allowance::Share call_share_;
  std::shared_ptr<http::Admission::Ticket> ticket_;
  // The size of the unary request. nullopt until the request is admitted, that is, until memory is reserved for it.
  std::optional<std::size_t> admitted_;
  Bytes held_;  // bytes of the request that arrived before memory was reserved for it
  MessageReader reader_;
  std::size_t counted_ = 0;  // the bytes buffered in `reader_`, as last reported to Http2Session::count_received()
  Instant deadline_ = Instant::never();
  Duration waited_;  // how long the call has waited for the current request to arrive in full
  bool is_complete_ = false;
  bool requires_leader_ = false;
  std::string text_;  // the status text, percent-encoded
};

}  // namespace zraft::etcd
