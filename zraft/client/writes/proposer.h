// SPDX-License-Identifier: Apache-2.0
//
// The writes of one caller, from the call until their outcome. It is the only object that gives them sequence numbers,
// keeps their order, retries them and watches their deadlines. Each write is applied at most once (client/session.h).
//
// The small writes of one turn of the loop share a request. Inside a node, a request goes straight to the shard of the
// group, whose member forwards it if it does not lead. Otherwise the AsyncClient carries it to the leader. Neither
// repeats it.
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

// The distance from the oldest unanswered write to the newest sent one. A leader may offer more for small writes.
constexpr std::uint64_t session_window = 1'024;

// For a Proposer that opens its sessions by itself.
struct ProposerOptions {
  bool keeps_order = false;  // see SessionOptions; it also holds across sessions
  bool is_patient = false;   // see WriteLimit
  bool rests = false;        // closes its session after ten idle seconds, because keep-alives keep a group awake
};

struct WriteTraits {
  bool is_ephemeral = false;
  bool bypasses_overload_limit = false;  // it is not refused in an overload
  bool is_single = false;                // it shares no request with other writes
  net::Requesters requesters = {};
};

class Proposer final : private SessionLease::Owner {
 public:
  static constexpr std::size_t batched_command_max = std::size_t{1} << 10;  // a larger one is worth a buffer of its own
  // Gets the outcome of `count` commands from the place `at` on: their results, or one error for all.
  using DoneAll = std::function<void(std::size_t at, std::size_t count, Error error, std::span<node::Settled> results)>;

  // Requires, for both: the loop and the client outlive this object, and see SessionLease for `random`.
  //
  // The first write opens a session. When that has expired, the next write opens another one, and writes that were
  // certainly not applied in the old session are repeated there. So no write ends with session_expired.
  Proposer(node::Loop& loop, AsyncClient& client, Random random, ProposerOptions options = {});
  // Writes in one session, which it opens now. `on_ending` runs first when that ends, and may destroy this object.
  Proposer(node::Loop& loop, AsyncClient& client, Random random, const SessionOptions& options, OnSessionState on_state,
           std::function<void(const Error&)> on_ending);
  ~Proposer() override;  // callbacks of writes in progress are not called

  // Returns the sequence number of the write; 0: refused, and `done` gets the reason. The write waits until the session
  // is open, and while the window is full. Outcomes, besides those of AsyncClient::propose():
  //   busy                      not applied; SessionOptions::writes_max writes have no outcome, or see admit()
  //   session_expired           not applied; the session has ended
  //   timeout_unknown_outcome   the deadline has passed, or the session has ended, and an attempt was not answered
  //   stopped                   not applied; the session is closed
  //   cancelled                 not applied; see cancel()
  std::uint64_t write(Bytes&& command, Instant deadline, Done&& done, WriteTraits traits = {});
  // Like write() for each command, but while nothing fails, the work is done once for all. Returns false, and does
  // nothing, if write() might refuse one of them. Requires: several commands that fit into one request, and an owner.
  [[nodiscard]] bool write_all(const raft::Commands& commands, Instant deadline, DoneAll done);
  // Tells at once whether write() would refuse because the group is overloaded (write_limit.h). Errors: busy.
  [[nodiscard]] Result<> admit(Instant deadline) { return limit_.admit(under_way(), deadline); }
  // From now on, an overload of the state machine makes writes wait, and no longer refuses them with `busy`.
  void wait_for_room() { limit_.refuse_none(); }
  // Sends now what would be sent after the present task. Callbacks of other writes may run.
  void flush();
  // Reserves a sequence number for write_as(), so that the program can store it before it writes; see client_session.h.
  // 0: the session has ended, or too many writes are in flight. Requires, for both: it has one session.
  std::uint64_t reserve();
  // A write of SessionOptions::Known::unanswered gets its answer, or timeout_unknown_outcome. Errors, besides those of
  // write(): bad_request (the number was not reserved).
  void write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Instant deadline, Done done);
  // Ends a write soon: with timeout_unknown_outcome if it may be applied, otherwise with `cancelled`. Does nothing if
  // it has ended.
  void cancel(std::uint64_t sequence);
  // Ends a write with `cancelled` once it is certain that the group has not applied it. While the group may have
  // applied it, the write is retried as usual.
  void cancel_unless_applied(std::uint64_t sequence);
  // Ends all writes now: with timeout_unknown_outcome if they may be applied, otherwise with `stopped`.
  void abandon(const std::string& why);

  // Later writes use a new session. For a group that was created again: before version 12, its ids repeat.
  void forget_session();
  // Ends the session. Writes in progress may still be applied before. If this object opens its sessions by itself, it
  // does so only if no write is in progress. Errors: see SessionLease.
  void close(Instant deadline, MoveOnlyFunction<void(Result<>)> done);

  [[nodiscard]] SessionLease& session() const { return *session_; }  // Requires: it has one session
  [[nodiscard]] std::uint64_t last_sequence() const { return last_sequence_; }
  [[nodiscard]] std::size_t under_way() const { return writes_.size() + packed_; }

 private:
  struct Run {
    raft::Commands commands;
    DoneAll done;
  };
  struct Write {
    Bytes command;  // until it is sent alone
    Instant deadline;
    Done done;
    WriteTraits traits = {};
    bool was_sent = false;        // in this session
    bool may_be_applied = false;  // by an attempt that was not answered, or by an earlier process; see end_with()
    bool goes_alone = false;      // a batch has brought no result for it
    std::uint64_t attempt = 0;    // the one in flight; 0: it waits
    Instant not_before = {};
    SharedBytes shared = nullptr;                        // the command, for all attempts that carry it alone
    std::shared_ptr<const Failures> failures = nullptr;  // null: there was none
    // Instead of `command` and `done`: it stands for all writes of write_all(), until unpack().
    std::unique_ptr<Run> run = nullptr;
    bool is_unwanted = false;  // see cancel_unless_applied()

    [[nodiscard]] BytesView bytes() const { return shared == nullptr ? command : *shared; }
    [[nodiscard]] std::size_t count() const { return run == nullptr ? 1 : run->commands.size(); }
    [[nodiscard]] bool is_reserved() const { return !done && run == nullptr; }
  };
  // One request, for consecutive writes.
  struct Attempt {
    std::uint64_t first = 0;
    std::size_t count = 0;
    Instant sent;
    Instant deadline;            // the latest of its writes; earlier ones leave the attempt
    RequestNumber request = {};  // 0: the node of this process has it
  };
  // After a failure of writes that must stay in order, nothing is sent for a while (retries.cc).
  struct Backoff {
    std::optional<Instant> until;
    std::size_t attempts_max = SIZE_MAX;       // in flight
    bool has_progress = false;                 // a write has ended since the last backoff
    bool has_refusal = false;                  // a command was refused since then
    std::shared_ptr<const Failures> failures;  // of the write that holds up the others, until one succeeds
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
  NumberedQueue<Write> writes_;  // without an outcome
  std::size_t packed_ = 0;       // further ones, which are in runs
  NumberedQueue<Attempt> attempts_;
  WriteLimit limit_{loop_, writes_max_};
  std::uint64_t last_sequence_ = 0;
  std::uint64_t unpacked_to_ = 0;  // no run begins here or before
  std::uint64_t last_attempt_ = 0;
  std::uint64_t next_to_send_ = 0;  // no write before it can be sent now
  std::uint64_t window_ = session_window;
  std::uint64_t unknown_ = 0;    // the last write with an unknown outcome, until a later one has succeeded
  bool is_ordered_ = false;      // the group keeps the order
  bool writes_singly_ = false;   // a host has refused a batch
  bool has_requesters_ = false;  // any write has had some
  bool is_send_posted_ = false;
  bool is_session_void_ = false;  // see forget_session()
  Backoff backoff_;
  Instant sent_at_;  // the last attempt
  // Each with the time at which it rings.
  std::pair<node::TimerId, Instant> send_timer_{{}, Instant::never()};
  std::pair<node::TimerId, Instant> deadline_timer_{{}, Instant::never()};
  node::TimerId rest_timer_;
  std::unique_ptr<SessionLease> session_;  // null: none is open
  node::Lifetime lifetime_;
};

}  // namespace zraft::client
