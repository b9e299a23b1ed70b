// SPDX-License-Identifier: Apache-2.0
//
// A session on an event loop, with the guarantees of session.h. It opens itself, sends keep-alives, and continues after
// a change of the leader, a broken connection or a host that hangs. Not thread-safe. For threads: client_session.h.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "zraft/base/move_only_function.h"
#include "zraft/base/numbered_queue.h"
#include "zraft/client/async_client.h"
#include "zraft/client/session.h"
#include "zraft/client/watches.h"
#include "zraft/client/write_limit.h"

namespace zraft::client {

// The distance from the oldest unanswered write to the newest sent one. A leader may offer more for small writes.
constexpr std::uint64_t session_window = 1'024;

class Session {
 public:
  using OnState = OnSessionState;
  // by_write: the first write opens the session if the group allows it (node/opening.h). Only for a client inside a
  // node, and for writes: id() is then an alias.
  enum class Opens : std::uint8_t { by_request, by_write };

  // Requires: the loop and the client outlive the session. `on_state` may be null; it must not destroy the session.
  // `random` must have a different seed in every process, or two of them could share one session.
  Session(node::Loop& loop, AsyncClient& light, SessionOptions options, Random random, OnState on_state = nullptr,
          Opens opens = Opens::by_request);
  // Callbacks of requests in progress are not called. The group keeps the session until its timeout; see close().
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Returns the sequence number of the write; 0: refused, and `done` gets the reason. The write waits until the session
  // is open, and while its window (session_window) is full. Outcomes, besides those of AsyncClient::propose():
  //   busy                      not applied; writes_max writes are in flight or waiting, or see admit()
  //   session_expired           not applied; the session has ended
  //   timeout_unknown_outcome   the deadline has passed, or the session has ended, and an attempt was not answered
  //   stopped                   not applied; the session is closed
  //   cancelled                 not applied; see cancel_write()
  std::uint64_t write(Bytes command, bool is_ephemeral, Instant deadline, Done done);
  // Errors: busy, if the group is overloaded (write_limit.h).
  [[nodiscard]] Result<> admit(Instant deadline) { return limit_.admit(writes_.size(), deadline); }
  void be_patient() { limit_.be_patient(); }  // see WriteLimit
  // Like write(), for a caller that keeps the command, and asks admit() itself. When an overload begins, the write
  // may still get `busy`, unless it `is_vital`.
  std::uint64_t write_shared(Piece command, bool is_ephemeral, Instant deadline, Done done, bool is_vital = false);
  // Reserves a sequence number for write_as(), so that the program can store it before it writes; see client_session.h.
  // 0: the session has ended, or too many writes are in flight.
  std::uint64_t reserve();
  // Writes with a reserved sequence number. Errors, besides those of write(): bad_request (it was not reserved).
  void write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Instant deadline, Done done);
  // The same as AsyncClient::query(), whose cancel() also cancels it. It does not keep the session alive.
  RequestNumber query(Bytes query, net::ReadChoice choice, Instant deadline, Done done);
  // See AsyncClient::cancel(). A write with an unknown outcome is applied at most once.
  void cancel_write(std::uint64_t sequence);
  // For a write without an outcome. False: it has had no effect so far.
  [[nodiscard]] bool may_be_applied(std::uint64_t sequence) const;

  // See watch.h. The watches end with the session.
  WatchNumber watch(WatchOptions options, Instant deadline, OnEvent on_event);
  void cancel(WatchNumber watch) { watches_.cancel(watch); }
  [[nodiscard]] const Watches& watches() const { return watches_; }

  // Ends the session and deletes its ephemeral data. Writes in progress may still be applied before. After any error
  // except session_expired, the group ends the session after its timeout.
  void close(Instant deadline, MoveOnlyFunction<void(Result<>)> done);

  [[nodiscard]] SessionState state() const { return state_; }
  // The group does not end the session before this instant of the local clock. A program that holds a lock through the
  // session must release it by then (W-19). Assumes that clocks run at the same speed, like lease reads; otherwise use
  // a margin. An instant in the past, if the session is not open.
  [[nodiscard]] Instant safe_until() const;
  [[nodiscard]] node::SessionId id() const { return id_; }  // 0: not opened yet
  [[nodiscard]] std::uint64_t last_sequence() const { return last_sequence_; }
  // No write is known to have opened it.
  [[nodiscard]] bool is_unconfirmed() const { return first_writes_.has_value(); }
  [[nodiscard]] std::size_t under_way() const { return writes_.size(); }

 private:
  struct Write {
    Piece command;  // until it is sent alone
    Instant deadline;
    Done done;              // null: the sequence is only reserved
    RequestNumber request;  // 0: it is not sent yet
    bool is_ephemeral = false;
    bool is_vital = false;
    bool is_cancelled = false;
  };
  // Writes that share a request.
  struct Run {
    std::uint64_t first = 0;
    std::size_t count = 0;
    std::size_t bytes = 0;
  };
  struct Closing {
    Instant deadline;
    MoveOnlyFunction<void(Result<>)> done;
    node::TimerId timer;  // while it is opening
  };

  [[nodiscard]] bool is_over() const { return state_ == SessionState::expired || state_ == SessionState::closed; }
  [[nodiscard]] Duration interval() const { return options_.timeout / 3; }
  [[nodiscard]] std::uint64_t acknowledged() const;
  [[nodiscard]] std::uint16_t ended_before(std::uint64_t sequence) const;  // see session::Write::skipped
  [[nodiscard]] Error why_over() const;
  void open();
  void open_by_write();
  void on_opened(Repeated answer);
  void ask_version();
  void begin_write(std::uint64_t sequence, Write& write);
  [[nodiscard]] bool may_send() const;
  [[nodiscard]] bool may_share() const;
  void send_waiting();
  void send_now();
  void send(const Run& run);
  void send_alone(std::uint64_t sequence, Write& write, bool is_in_doubt);
  [[nodiscard]] MoveOnlyFunction<void(net::RequestBody&)> refresher();
  void watch_deadline(Instant deadline);
  void end_late();
  [[nodiscard]] std::size_t newly_applied(std::uint64_t first, std::span<const node::Settled> each) const;
  void count_applied(std::size_t count, const net::Reply& reply);
  void shed();
  void on_early_results(const Run& run, Repeated&& answer);
  void on_results(const Run& run, Repeated&& answer);
  void on_written(std::uint64_t sequence, Repeated&& answer);
  void tell(std::uint64_t sequence, Outcome&& outcome);
  [[nodiscard]] std::vector<std::uint64_t> unsent_until(Instant deadline) const;
  void refuse(Error error, Done done);
  void keep_alive();
  void on_kept_alive(const Repeated& answer);
  void on_renewed(Instant sent);
  void send_close();
  void on_closed(const Repeated& answer);
  void on_expired(const Error& why);
  void end(SessionState state, Error why);
  void tell_closed(Result<> result);
  void arm();
  void on_timer();

  node::Loop& loop_;
  AsyncClient& light_;
  SessionOptions options_;
  Random random_;
  OnState on_state_;
  SessionState state_ = SessionState::opening;
  Error why_over_;
  node::SessionId id_;
  std::uint64_t last_sequence_ = 0;
  NumberedQueue<Write> writes_;     // without an outcome
  WriteLimit limit_{loop_, options_.writes_max};
  std::uint64_t next_to_send_ = 0;  // all writes below it were sent
  std::uint64_t window_ = session_window;
  bool is_send_posted_ = false;
  bool writes_singly_ = false;  // a host has refused writes that share a request
  node::TimerId late_timer_;    // for the deadlines of all writes that are not sent yet
  Instant late_at_ = Instant::never();
  RequestNumber opening_;
  std::optional<node::Opening> first_writes_;  // what they carry, until one has succeeded
  bool awaits_version_ = false;  // of the group, which decides how the order is kept
  bool is_ordered_ = false;      // the group keeps it
  Instant renewed_;  // when the newest request that renewed the session was sent
  Instant next_keep_alive_;
  bool is_keeping_alive_ = false;  // a keep-alive is in flight
  std::optional<Closing> closing_;
  bool was_closed_ = false;  // close() was called, and may be in progress
  Watches watches_;
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
