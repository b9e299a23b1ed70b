// SPDX-License-Identifier: Apache-2.0
//
// Manages the writes of one caller, from the call until their outcome. The Proposer gives them sequence numbers,
// sends them in order, retries them and enforces their deadlines. Each write is applied at most once
// (client/session.h).
//
// The small writes of one turn of the loop share a request. Inside a node, a request goes straight to the shard of the
// group, whose member forwards it if it does not lead. Otherwise the AsyncClient sends the request to the leader.
// Neither the member nor the AsyncClient retries it.
//
// Each callback runs once, after the call has returned, and at most 10 ms after the deadline. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/numbered_queue.h"
#include "zraft/client/writes/session_lease.h"
#include "zraft/client/writes/write_limit.h"

namespace zraft::client {

// A write is sent only if its sequence number is less than this far ahead of the oldest unanswered write. A leader may
// allow a larger distance for small writes.
constexpr std::uint64_t session_window = 1'024;

// For a Proposer that opens its sessions by itself.
struct ProposerOptions {
  bool keeps_order = false;  // writes take effect in order or not at all, also across sessions
  // If true, a write is refused in an overload only if its expected wait is at least half of its timeout.
  bool is_patient = false;
  // If true, the session closes after ten seconds without writes. Otherwise its keep-alives keep an idle group awake.
  bool rests = false;
};

struct WriteTraits {
  bool is_ephemeral = false;
  bool bypasses_overload_limit = false;  // WriteLimit never refuses this write
  bool is_single = false;                // this write shares no request with other writes
  net::Requesters requesters = {};
};

class Proposer final : private SessionLease::Owner {
 public:
  // The size limit for a command in a batch. A larger command gets a request of its own.
  static constexpr std::size_t batched_command_max = std::size_t{1} << 10;
  // Receives the outcome of `count` commands, starting at the offset `at`: their results, or one error for all.
  using DoneAll = std::function<void(std::size_t at, std::size_t count, Error error, std::span<node::Settled> results)>;

  // Requires, for both constructors: the loop and the client outlive this object, and `random` has a different seed in
  // every process.
  //
  // This constructor manages the sessions by itself. The first write opens a session. When that session has expired,
  // the next write opens a new one, and writes that were certainly not applied are repeated in it. So no write ends
  // with session_expired.
  Proposer(node::Loop& loop, AsyncClient& client, Random random, ProposerOptions options = {});
  // Opens one session now, and uses only that one. `on_ending` is the first callback to run when the session ends, and
  // may destroy this object.
  Proposer(node::Loop& loop, AsyncClient& client, Random random, const SessionOptions& options, OnSessionState on_state,
           std::function<void(const Error&)> on_ending);
  ~Proposer() override;  // callbacks of writes in progress are not called

  // Returns the sequence number of the write, or 0 if it is refused; `done` then gets the reason. The write waits until
  // the session is open, and while the window is full. Outcomes, besides those of AsyncClient::propose():
  //   busy                      not applied; SessionOptions::writes_max writes have no outcome, or see admit()
  //   session_expired           not applied; the session has ended
  //   timeout_unknown_outcome   the deadline has passed, or the session has ended, and an attempt was not answered
  //   stopped                   not applied; the session is closed
  //   cancelled                 not applied; see cancel()
  std::uint64_t write(Bytes&& command, Instant deadline, Done&& done, WriteTraits traits = {});
  // Like write() for each command, but faster: until something fails, the commands are handled as one unit. Returns
  // false, and does nothing, if write() might refuse one of them. Requires: there are several commands, they fit into
  // one request, and `commands` owns its buffer.
  [[nodiscard]] bool write_all(const raft::Commands& commands, Instant deadline, DoneAll done);
  // Checks at once whether write() would refuse because the group is overloaded (write_limit.h). Errors: busy.
  [[nodiscard]] Result<> admit(Instant deadline) { return limit_.admit(under_way(), deadline); }
  // From now on, an overload of the state machine makes writes wait, and no longer refuses them with `busy`.
  void wait_for_room() { limit_.refuse_none(); }
  // Sends the waiting writes now, instead of after the current task of the loop. Callbacks of other writes may run.
  void flush();
  // Reserves a sequence number for write_as(), so that the program can store the number before it writes; see
  // client_session.h. Returns 0 if the session has ended, or if too many writes are in flight. Requires, also for
  // write_as(): this object was constructed for a single session.
  std::uint64_t reserve();
  // Like write(), but with a sequence number from reserve() or from SessionOptions::Known::unanswered. An earlier
  // process may have sent an unanswered write, so such a write gets its answer or timeout_unknown_outcome.
  // Errors, besides those of write(): bad_request (the number was not reserved).
  void write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Instant deadline, Done done);
  // Ends a write soon. The error is timeout_unknown_outcome if the write may have been applied, otherwise `cancelled`.
  // Does nothing if the write has already ended.
  void cancel(std::uint64_t sequence);
  // Cancels a write as soon as the write is known not to be applied. It then ends with `cancelled`. While its outcome
  // is unknown, the write is retried as usual.
  void cancel_unless_applied(std::uint64_t sequence);
  // Ends all writes now. Those that may have been applied get timeout_unknown_outcome, and the others get `stopped`.
  void abandon(const std::string& why);

  // Makes later writes use a new session. Call it when the group was created again, because before version 12 the new
  // group reuses the session ids of the old one.
  void forget_session();
  // Closes the session. Writes in progress may still be applied before the session ends. If this Proposer opens its own
  // sessions, the call does nothing while a write is in progress. Errors: see SessionLease.
  void close(Instant deadline, MoveOnlyFunction<void(Result<>)> done);

  [[nodiscard]] SessionLease& session() const { return *session_; }  // Requires: constructed for a single session
  [[nodiscard]] std::uint64_t last_sequence() const { return last_sequence_; }
  [[nodiscard]] std::size_t under_way() const { return writes_.size() + packed_; }

 private:
  struct Run {
    raft::Commands commands;
    DoneAll done;
  };
  struct Write {
    Bytes command;  // moved to `shared` when the write is first sent in a request of its own
    Instant deadline;
    Done done;
    WriteTraits traits = {};
    bool was_sent = false;        // true once the write was sent in the current session
    bool may_be_applied = false;  // an unanswered attempt or an earlier process may have applied it; see end_with()
    bool goes_alone = false;      // retry this write in a request of its own, because its batch gave it no result
    std::uint64_t attempt = 0;    // the number of the attempt in flight; 0 while the write waits
    Instant not_before = {};
    SharedBytes shared = nullptr;                        // if set, replaces `command`; retries share this buffer
    std::shared_ptr<const Failures> failures = nullptr;  // why earlier attempts failed; null if none has failed
    // If set, this Write stands for all writes of one write_all(), and `command` and `done` are unused. unpack() splits
    // such a Write into single writes.
    std::unique_ptr<Run> run = nullptr;
    bool is_unwanted = false;  // cancel_unless_applied() was called for this write

    [[nodiscard]] BytesView bytes() const { return shared == nullptr ? command : *shared; }
    [[nodiscard]] std::size_t count() const { return run == nullptr ? 1 : run->commands.size(); }
    [[nodiscard]] bool is_reserved() const { return !done && run == nullptr; }
  };
  // One request, for consecutive writes.
  struct Attempt {
    std::uint64_t first = 0;
    std::size_t count = 0;
    Instant sent;
    // The latest deadline of the writes in this attempt. A write with an earlier deadline can end before the attempt.
    Instant deadline;
    RequestNumber request = {};  // the request in the AsyncClient; 0 if it went to the node of this process
  };
  // After a failure of writes that must stay in order, nothing is sent for a while (retries.cc).
  struct Backoff {
    std::optional<Instant> until;
    std::size_t attempts_max = SIZE_MAX;  // limit for the attempts in flight
    // If true, sending resumes without waiting for `until`. Set when a write or an attempt ends.
    bool has_progress = false;
    // If true, sending resumes with no limit in `attempts_max`. Set when the group refuses a command.
    bool has_refusal = false;
    // The failures that caused the backoff. A write that times out reports them, until some write succeeds.
    std::shared_ptr<const Failures> failures;
  };
  using Ended = std::vector<std::pair<Done, Error>>;

  // --- proposer.cc: the caller and the session ---
  [[nodiscard]] std::uint64_t acknowledged() const override;
  void on_writable() override { send_again_from(0); }
  void on_keep_alive() override { writes_.shrink(); }
  void on_ended(const Error& why) override;
  [[nodiscard]] bool has_ended_for_good() const { return !opens_sessions_ && session_->is_ending(); }
  std::uint64_t refuse(Error error, Done done);
  void begin(std::uint64_t sequence, std::size_t count, Instant deadline);
  void unpack(std::uint64_t sequence);
  void renew_session(Ended& ended);
  void rest_later();
  void end_with(std::uint64_t sequence, Error error, Ended& ended);
  void end_soon(std::uint64_t sequence, Error error);
  void tell(Ended& ended);

  // --- batches.cc: requests and their results ---
  void send_soon();
  void send_again_from(std::uint64_t sequence);
  void send_waiting(Instant now, Ended& ended);
  [[nodiscard]] bool may_share(const Write& write) const;
  [[nodiscard]] bool are_close(Instant deadline, Instant other, Instant now) const;
  [[nodiscard]] Attempt gather(std::uint64_t first, std::uint64_t end, Instant now, std::size_t& bytes);
  void send(const Attempt& attempt, std::size_t bytes);
  [[nodiscard]] net::Requesters requesters_of(const Attempt& attempt) const;
  [[nodiscard]] net::RequestBody request_for(const Attempt& attempt, std::size_t bytes);
  [[nodiscard]] std::uint16_t ended_before(std::uint64_t sequence) const;  // see session::Write::skipped
  void on_reply(std::uint64_t number, Repeated&& answer);
  void on_late_success(const Attempt& attempt, net::Reply& reply);
  void on_results(const Attempt& attempt, Repeated&& answer);
  void on_result(const Attempt& attempt, Repeated&& answer);
  void tell_results(const Attempt& attempt, std::size_t from, std::span<node::Settled> results, bool is_machine_busy);

  // --- retries.cc: failures and deadlines ---
  void retry(const Attempt& attempt, Repeated&& answer);
  void send_alone_again(std::uint64_t sequence, bool may_be_applied);
  void withdraw(std::uint64_t number);
  void leave_attempt(Write& write);
  void count_ended_attempt();
  [[nodiscard]] bool is_backing_off(Instant now);
  void send_at(Instant when);
  void watch_deadline(Instant deadline);
  void end_late();
  [[nodiscard]] Error error_at_deadline(const Write& write) const;
  void shed();

  node::Loop& loop_;
  AsyncClient& client_;
  Random random_;
  const ProposerOptions options_;
  const bool opens_sessions_;
  const std::size_t writes_max_;
  const std::function<void(const Error&)> on_ending_;
  NumberedQueue<Write> writes_;  // the writes without an outcome, by sequence number
  // The number of writes minus writes_.size(). The two differ because a Write with a `run` stands for several writes.
  std::size_t packed_ = 0;
  NumberedQueue<Attempt> attempts_;
  WriteLimit limit_{loop_, writes_max_};
  std::uint64_t last_sequence_ = 0;
  std::uint64_t unpacked_to_ = 0;  // unpack() has split every Write::run that began up to this sequence number
  std::uint64_t last_attempt_ = 0;
  std::uint64_t next_to_send_ = 0;  // sending resumes at this sequence number; no earlier write can be sent now
  std::uint64_t window_ = session_window;
  std::uint64_t unknown_ = 0;    // sequence number of the last write with an unknown outcome; 0 after a later success
  bool is_ordered_ = false;      // the group enforces the order of this session's writes
  bool writes_singly_ = false;   // a host has refused a batch as unsupported
  bool has_requesters_ = false;  // true once any write has had WriteTraits::requesters
  bool is_send_posted_ = false;
  bool is_session_void_ = false;  // forget_session() was called, so `session_` must be replaced
  Backoff backoff_;
  Instant sent_at_;  // when the last attempt was sent
  // Each timer is paired with the time at which it fires.
  std::pair<node::TimerId, Instant> send_timer_{{}, Instant::never()};
  std::pair<node::TimerId, Instant> deadline_timer_{{}, Instant::never()};
  node::TimerId rest_timer_;
  std::unique_ptr<SessionLease> session_;  // null if no session is open
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
