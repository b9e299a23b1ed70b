// SPDX-License-Identifier: Apache-2.0
//
// How a call of the etcd API ends, and the way back to its client. Nothing in this folder needs protobuf or HTTP,
// so the simulator runs all of it.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "zraft/base/piece.h"
#include "zraft/base/time.h"
#include "zraft/kv/accounts.h"
#include "zraft/node/network.h"

namespace google::protobuf {
class Message;
}

namespace zraft::etcd {

// The end of a call: a status code of gRPC, and a text that clients compare.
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
  std::optional<kv::Denial> denial = {};  // set if it is one
};

// The way back to the client of one call. The call may keep it after the client has gone: then nothing happens.
class Answers {
 public:
  virtual ~Answers() = default;
  virtual void send(const google::protobuf::Message& answer) = 0;
  // Sends one answer that is encoded already, without the prefix of gRPC. The pieces are copied only as the client
  // takes them, and then released. They count in queued_bytes(), but the caller limits their memory.
  // Requires, for JSON: the elements of a repeated field follow each other, and no other field comes twice.
  virtual void send_encoded(Pieces /*answer*/) {}  // NOLINT(performance-unnecessary-value-param): overrides keep it
  // Sends one encoded answer of this size in parts, which are copied. If the call ends before the last part, the client
  // gets an incomplete answer, which it takes as an error.
  virtual void begin_parts(std::size_t /*size*/) {}
  virtual void send_part(BytesView /*part*/) {}
  // Ends the call. Nothing may follow.
  virtual void finish(Status status) = 0;
  // Bytes that the client has not taken yet. A call that sends many answers pauses while there are too many.
  [[nodiscard]] virtual std::size_t queued_bytes() const = 0;
  // False while the clients of this node have left so much unread that answers which can wait should.
  [[nodiscard]] virtual bool has_room() const { return true; }
  // The certificate of the client; null without TLS, or if it has none.
  [[nodiscard]] virtual const node::Principal* client() const = 0;
  [[nodiscard]] virtual std::string remote() const = 0;  // the address of the client
  // When the client stops waiting (grpc-timeout); Instant::never() if it did not say.
  [[nodiscard]] virtual Instant deadline() const = 0;

  // From the header `token` or `authorization`; empty: there is none.
  [[nodiscard]] const std::string& token() const { return token_; }
  void set_token(std::string_view header) {
    constexpr std::string_view scheme = "Bearer ";
    token_ = header.substr(header.starts_with(scheme) ? scheme.size() : 0);
  }
  // The user whom the token has proved, for a call that outlasts it.
  [[nodiscard]] const std::optional<Bytes>& proved_user() const { return proved_user_; }
  void set_proved_user(Bytes user) { proved_user_ = std::move(user); }

  // The call is over: nobody waits for its answer any more.
  void end_call() {
    has_call_ended_ = true;
    if (auto cancel = std::exchange(cancel_, nullptr)) cancel();
  }
  [[nodiscard]] bool has_call_ended() const { return has_call_ended_; }
  // end_call() calls this function, which cancels the write in flight. It replaces an earlier one.
  void set_cancel(std::move_only_function<void()> cancel) const { cancel_ = std::move(cancel); }
  // For a call with one answer: it calls tell_drained() when queued_bytes() has become 0, which calls this function.
  void set_drained(std::move_only_function<void()> drained) { drained_ = std::move(drained); }
  void tell_drained() {
    if (drained_) drained_();
  }

 private:
  std::string token_;
  std::optional<Bytes> proved_user_;
  bool has_call_ended_ = false;
  mutable std::move_only_function<void()> cancel_;
  std::move_only_function<void()> drained_;
};

}  // namespace zraft::etcd
