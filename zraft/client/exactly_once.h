// SPDX-License-Identifier: Apache-2.0
//
// Writes that are applied at most once and retried until their deadline, for callers without a session of their own.
// The first write opens a session (session.h), which all later writes share. If the session has expired, because this
// process was paused for too long, the next write opens another one. A write that was certainly not applied in the old
// session is repeated in the new one. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/client/async_session.h"

namespace zraft::client {

class ExactlyOnce {
 public:
  // Requires: the loop and the client outlive it. `keeps_order`: see SessionOptions; it also holds across sessions.
  ExactlyOnce(node::Loop& loop, AsyncClient& light, Random random, bool keeps_order = false)
      : loop_(loop), light_(light), random_(random), keeps_order_(keeps_order) {}
  ExactlyOnce(const ExactlyOnce&) = delete;
  ExactlyOnce& operator=(const ExactlyOnce&) = delete;

  // Returns a number for cancel(). Outcomes: those of Session::write(), except session_expired.
  std::uint64_t write(Bytes command, Instant deadline, Done done);
  // See Session for these two.
  [[nodiscard]] Result<> admit(Instant deadline) { return session_ ? session_->admit(deadline) : Result<>(); }
  std::uint64_t write_shared(Piece command, Instant deadline, Done done, bool is_vital = false);
  void be_patient() { is_patient_ = true; }  // see WriteLimit; before the first write
  // See Session::cancel_write(). Does nothing if the write has ended.
  void cancel(std::uint64_t write);

  // For a write in progress. False: it has had no effect so far.
  [[nodiscard]] bool may_be_applied(std::uint64_t write) const;

  // Later writes use a new session. For a group that was created again: before version 12, its ids repeat.
  void forget_session();
  // Closes the session, so that it needs no keep-alives, unless a write is in progress, or could still take effect
  // out of its order. The next write opens another one.
  void rest();
  // Ends the session if it has no writes in progress. Otherwise the group ends it after its timeout.
  void close(Instant deadline, MoveOnlyFunction<void()> done);

 private:
  struct Write {
    Piece command;  // to repeat it if the session ends
    Instant deadline;
    Done done;
    bool is_vital = false;
    std::uint64_t sequence = 0;  // in `session`
    Session* session = nullptr;  // null: it waits until the writes of the former session have ended
  };

  void begin(std::uint64_t number, Write& write);
  void begin_waiting();
  void tell(std::uint64_t number, Outcome&& outcome);
  void on_written(std::uint64_t number, Outcome&& outcome);
  void open();

  node::Loop& loop_;
  AsyncClient& light_;
  Random random_;
  const bool keeps_order_;
  bool is_patient_ = false;
  bool has_waiting_ = false;   // a write may be without a session
  std::uint64_t unknown_ = 0;  // the last write with an unknown outcome, until a later one has succeeded
  NumberedQueue<Write> writes_;
  std::uint64_t last_ = 0;
  std::unique_ptr<Session> session_;
  std::vector<std::unique_ptr<Session>> former_;  // sessions that may still have writes in progress
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
