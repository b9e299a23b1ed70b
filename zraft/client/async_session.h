// SPDX-License-Identifier: Apache-2.0
//
// A session on an event loop, with the guarantees of session.h: its writes (writes/proposer.h), and its watches. Not
// thread-safe. For threads: client_session.h.
#pragma once

#include <cstdint>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/client/watches.h"
#include "zraft/client/writes/proposer.h"

namespace zraft::client {

class Session {
 public:
  using OnState = OnSessionState;

  // Requires: the loop and the client outlive the session. `on_state` may be null; it must not destroy the session.
  // `random` must have a different seed in every process, or two of them could share one session.
  Session(node::Loop& loop, AsyncClient& light, const SessionOptions& options, Random random,
          OnState on_state = nullptr);
  // Callbacks of requests in progress are not called. The group keeps the session until its timeout; see close().
  ~Session() = default;

  // See Proposer for these four.
  std::uint64_t write(Bytes command, bool is_ephemeral, Instant deadline, Done done) {
    return writes_.write(std::move(command), deadline, std::move(done), {.is_ephemeral = is_ephemeral});
  }
  std::uint64_t reserve() { return writes_.reserve(); }
  void write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Instant deadline, Done done) {
    writes_.write_as(sequence, std::move(command), is_ephemeral, deadline, std::move(done));
  }
  void cancel_write(std::uint64_t sequence) { writes_.cancel(sequence); }
  // The same as AsyncClient::query(), whose cancel() also cancels it. It does not keep the session alive.
  RequestNumber query(Bytes query, net::ReadChoice choice, Instant deadline, Done done);

  // See watch.h. The watches end with the session.
  WatchNumber watch(WatchOptions options, Instant deadline, OnEvent on_event);
  void cancel(WatchNumber watch) { watches_.cancel(watch); }
  [[nodiscard]] const Watches& watches() const { return watches_; }

  // Ends the session and deletes its ephemeral data. Writes in progress may still be applied before. After any error
  // except session_expired, the group ends the session after its timeout.
  void close(Instant deadline, MoveOnlyFunction<void(Result<>)> done) { writes_.close(deadline, std::move(done)); }

  [[nodiscard]] SessionState state() const { return writes_.session().state(); }
  // A program that holds a lock through the session must release it by then (W-19); see SessionLease.
  [[nodiscard]] Instant safe_until() const { return writes_.session().safe_until(); }
  [[nodiscard]] node::SessionId id() const { return writes_.session().id(); }  // 0: not opened yet
  [[nodiscard]] std::uint64_t last_sequence() const { return writes_.last_sequence(); }
  [[nodiscard]] std::size_t under_way() const { return writes_.under_way(); }

 private:
  void on_state(SessionState state, const Error& why);

  node::Loop& loop_;
  AsyncClient& light_;
  OnState on_state_;
  bool has_opened_ = false;
  Watches watches_;
  Proposer writes_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
