// SPDX-License-Identifier: Apache-2.0
//
// Opens one session, keeps it alive, and closes it, on the side of the client. The session survives a change of the
// leader, a broken connection and a host that hangs. The Proposer handles the session's writes. Not thread-safe.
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
    [[nodiscard]] virtual std::uint64_t acknowledged() const = 0;  // all writes up to this sequence number have ended
    virtual void on_writable() = 0;                                // may_write() has become true
    // Called before each keep-alive. A keep-alive is sent only when no write was answered for a while.
    virtual void on_keep_alive() = 0;
    // The first callback when the session ends. `why` is the error for unsent requests. May destroy the SessionLease.
    virtual void on_ended(const Error& why) = 0;
  };
  // How the session is opened. With by_write, the first write opens the session, if the group's version allows that
  // (node/opening.h). id() then returns a random alias for the session, instead of an id that the group has assigned.
  // Only a client inside a node can use by_write.
  enum class Opens : std::uint8_t { by_request, by_write };

  // Requires: the references outlive this object. `on_state` may be null. `random` must have a different seed in every
  // process, or two processes could share one session.
  SessionLease(node::Loop& loop, AsyncClient& client, Owner& owner, SessionOptions options, Random random,
               OnSessionState on_state, Opens opens);
  ~SessionLease();  // the group keeps the session until its timeout

  // Closes the session. If closing fails and the session has not yet expired, the group ends it after its timeout.
  void close(Instant deadline, MoveOnlyFunction<void(Result<>)> done);
  // Call when the group has answered a request of this session. `sent`: when that request was sent.
  void on_renewed(Instant sent);
  // Call when the group reports that the session has expired. Ignored after close(), whose reply decides the final
  // state.
  void on_expired(const Error& why);

  [[nodiscard]] SessionState state() const { return state_; }
  [[nodiscard]] bool is_over() const { return state_ == SessionState::expired || state_ == SessionState::closed; }
  [[nodiscard]] bool is_ending() const { return is_over() || was_closed_; }
  [[nodiscard]] bool is_starting() const { return state_ == SessionState::opening || awaits_version_; }
  [[nodiscard]] bool may_write() const { return !is_starting() && !is_ending(); }
  [[nodiscard]] std::string why_starting() const;  // the error text for a write that times out while is_starting()
  [[nodiscard]] Error why_over() const;            // Requires: is_ending()
  // Returns the local time before which the group will not end the session, or a time in the past if the session is not
  // open. Assumes that all clocks run at the same speed, as lease reads do.
  [[nodiscard]] Instant safe_until() const;
  [[nodiscard]] node::SessionId id() const { return id_; }  // 0: not opened yet
  // With Opens::by_write, returns the fields that let a write open the session. Each write must carry them until the
  // session is known to be open. Otherwise returns nullopt.
  [[nodiscard]] const std::optional<node::Opening>& opening() const { return opening_; }

 private:
  struct Closing {
    Instant deadline;
    MoveOnlyFunction<void(Result<>)> done;
    node::TimerId timer;  // ends close() at its deadline if the session is still opening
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
  // True while the group's version is being requested. The version decides how writes are kept in order.
  bool awaits_version_ = false;
  Instant renewed_;  // when the newest request that renewed the session was sent
  Instant next_keep_alive_;
  bool is_keeping_alive_ = false;  // a keep-alive is in flight
  std::optional<Closing> closing_;
  bool was_closed_ = false;  // close() was called, and may be in progress
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
