// SPDX-License-Identifier: Apache-2.0
//
// The life of one session at its client: it opens the session, keeps it alive, and closes it. It continues after a
// change of the leader, a broken connection or a host that hangs. The writes belong to its Proposer. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_client.h"
#include "zraft/client/session.h"

namespace zraft::client {

class SessionLease {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    [[nodiscard]] virtual std::uint64_t acknowledged() const = 0;  // see session::Write
    virtual void on_writable() = 0;                                // may_write() has become true
    virtual void on_keep_alive() = 0;                              // no write was answered for a while
    // Called first when the session ends, with the error for requests that were not sent. It may destroy the lease.
    virtual void on_ended(const Error& why) = 0;
  };
  // by_write: the first write opens the session if the group allows it (node/opening.h). Only for a client inside a
  // node: id() is then an alias.
  enum class Opens : std::uint8_t { by_request, by_write };

  // Requires: the references outlive this object. `on_state` may be null. `random` must have a different seed in every
  // process, or two of them could share one session.
  SessionLease(node::Loop& loop, AsyncClient& client, Owner& owner, SessionOptions options, Random random,
               OnSessionState on_state, Opens opens);
  ~SessionLease();  // the group keeps the session until its timeout

  // After any error except session_expired, the group ends the session after its timeout.
  void close(Instant deadline, MoveOnlyFunction<void(Result<>)> done);
  // The group has answered a request of this session that was sent at this time.
  void on_renewed(Instant sent);
  // The group has said that the session is over. After close(), the answer to that decides instead.
  void on_expired(const Error& why);

  [[nodiscard]] SessionState state() const { return state_; }
  [[nodiscard]] bool is_over() const { return state_ == SessionState::expired || state_ == SessionState::closed; }
  [[nodiscard]] bool is_ending() const { return is_over() || was_closed_; }
  [[nodiscard]] bool is_starting() const { return state_ == SessionState::opening || awaits_version_; }
  [[nodiscard]] bool may_write() const { return !is_starting() && !is_ending(); }
  [[nodiscard]] std::string why_starting() const;  // for a write whose deadline has passed meanwhile
  [[nodiscard]] Error why_over() const;            // Requires: is_ending()
  // The group does not end the session before this instant of the local clock. Assumes that clocks run at the same
  // speed, like lease reads. An instant in the past, if the session is not open.
  [[nodiscard]] Instant safe_until() const;
  [[nodiscard]] node::SessionId id() const { return id_; }  // 0: not opened yet
  // What each write must carry, until one is known to have opened the session.
  [[nodiscard]] const std::optional<node::Opening>& opening() const { return opening_; }

 private:
  struct Closing {
    Instant deadline;
    MoveOnlyFunction<void(Result<>)> done;
    node::TimerId timer;  // while it is opening
  };

  [[nodiscard]] Duration interval() const { return options_.timeout / 3; }
  void open();
  void open_by_write();
  void on_opened(Repeated answer);
  void ask_version();
  void keep_alive();
  void on_kept_alive(const Repeated& answer);
  void send_close();
  void on_closed(const Repeated& answer);
  void end(SessionState state, Error why);
  void arm();
  void on_timer();

  node::Loop& loop_;
  AsyncClient& client_;
  Owner& owner_;
  SessionOptions options_;
  Random random_;
  OnSessionState on_state_;
  SessionState state_ = SessionState::opening;
  Error why_over_;
  node::SessionId id_;
  RequestNumber open_request_;
  std::optional<node::Opening> opening_;
  bool awaits_version_ = false;  // of the group, which decides how the order is kept
  Instant renewed_;              // when the newest request that renewed the session was sent
  Instant next_keep_alive_;
  bool is_keeping_alive_ = false;  // a keep-alive is in flight
  std::optional<Closing> closing_;
  bool was_closed_ = false;  // close() was called, and may be in progress
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
