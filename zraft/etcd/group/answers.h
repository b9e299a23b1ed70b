// SPDX-License-Identifier: Apache-2.0
//
// The final status of a call of the etcd API, and the channel for its responses. Nothing in this folder needs protobuf
// or HTTP, so the simulator runs all of this code.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/base/piece.h"
#include "zraft/base/time.h"
#include "zraft/kv/accounts.h"
#include "zraft/node/network.h"
#include "zraft/node/room_signal.h"

namespace google::protobuf {
class Message;
}

namespace zraft::etcd {

// The final status of a call: a gRPC status code, and a text. Clients compare the text with etcd's.
struct Status {
  enum class Code : int {
    ok = 0,
    cancelled = 1,
    unknown = 2,
    invalid_argument = 3,
    deadline_exceeded = 4,
    not_found = 5,
    already_exists = 6,
    permission_denied = 7,
    resource_exhausted = 8,
    failed_precondition = 9,
    aborted = 10,
    out_of_range = 11,
    unimplemented = 12,
    internal = 13,
    unavailable = 14,
    data_loss = 15,
    unauthenticated = 16,
  };
  Code code = Code::ok;
  std::string text = {};
  std::optional<kv::Denial> denial = {};  // set if the status reports a denial
};

// Sends the responses of one call. The call may keep this object after the client has gone; sending then does nothing.
class Answers {
 public:
  virtual ~Answers() = default;
  virtual void send(const google::protobuf::Message& answer) = 0;
  // Sends one encoded protobuf message, given without gRPC's length prefix. The transport keeps the pieces, and copies
  // and releases them as the client reads. They count in queued_bytes(), but limiting their memory is up to the caller.
  // Requires, for JSON: the elements of a repeated field are consecutive, and no other field occurs twice.
  virtual void send_encoded(Pieces /*answer*/) {}  // NOLINT(performance-unnecessary-value-param): overrides keep it
  // Starts an encoded answer of `size` bytes; send_part() copies each part. If the call ends before the last part, the
  // client gets an incomplete answer and treats that as an error.
  virtual void begin_parts(std::size_t /*size*/) {}
  // Like begin_parts(), but takes the whole answer. A JSON stream needs the contents to compute the size of the JSON.
  virtual void begin_parts_of(const Pieces& whole) { begin_parts(size_of(whole)); }
  virtual void send_part(BytesView /*part*/) {}
  // Ends the call. Nothing may follow.
  virtual void finish(Status status) = 0;
  // Bytes that the client has not read yet. A streaming call pauses while this number is too high.
  [[nodiscard]] virtual std::size_t queued_bytes() const = 0;
  // Backpressure: false while this node's clients have too much unread data. Answers that can wait should then wait.
  [[nodiscard]] virtual bool has_room() const { return true; }
  // Returns a signal that is notified when has_room() may have become true, when queued_bytes() has fallen, and when
  // the call has ended.
  [[nodiscard]] const std::shared_ptr<node::RoomSignal>& room() const {
    if (room_ == nullptr) room_ = room_of_port();
    return room_;
  }
  // The client's certificate; null without TLS, or if the client sent no certificate.
  [[nodiscard]] virtual const node::Principal* client() const = 0;
  [[nodiscard]] virtual bool is_json() const { return false; }
  [[nodiscard]] virtual std::string remote() const = 0;  // the address of the client
  // The client's deadline (grpc-timeout); Instant::never() if the client set none.
  [[nodiscard]] virtual Instant deadline() const = 0;

  // The token from the header `token` or `authorization`; empty if the client sent none.
  [[nodiscard]] const std::string& token() const { return token_; }
  void set_token(std::string_view header) {
    constexpr std::string_view scheme = "Bearer ";
    token_ = header.substr(header.starts_with(scheme) ? scheme.size() : 0);
  }
  // If set, the call runs as this etcd user, whatever its token is. Lock and Campaign calls set it, because their token
  // may expire while they wait. Calls that are open to everybody set it to root (calls/open_calls.cc).
  [[nodiscard]] const std::optional<Bytes>& proved_user() const { return proved_user_; }
  void set_proved_user(Bytes user) { proved_user_ = std::move(user); }

  // Marks the call as ended, and cancels its write in flight. Nobody waits for the answer any more.
  void end_call() {
    has_call_ended_ = true;
    if (room_ != nullptr) room_->notify();
    if (auto cancel = std::exchange(cancel_, nullptr)) cancel();
  }
  [[nodiscard]] bool has_call_ended() const { return has_call_ended_; }
  // Sets the function with which end_call() cancels the write in flight. Replaces any earlier function.
  void set_cancel(MoveOnlyFunction<void()> cancel) const { cancel_ = std::move(cancel); }
  // Sets the function that tell_drained() runs. A unary call invokes tell_drained() when queued_bytes() reaches 0.
  void set_drained(MoveOnlyFunction<void()> drained) { drained_ = std::move(drained); }
  void tell_drained() {
    if (drained_) drained_();
  }

 protected:
  [[nodiscard]] virtual std::shared_ptr<node::RoomSignal> room_of_port() const {
    return std::make_shared<node::RoomSignal>();
  }

 private:
  mutable std::shared_ptr<node::RoomSignal> room_;  // created by the first call of room()
  std::string token_;
  std::optional<Bytes> proved_user_;
  bool has_call_ended_ = false;
  mutable MoveOnlyFunction<void()> cancel_;
  MoveOnlyFunction<void()> drained_;
};

}  // namespace zraft::etcd
