// SPDX-License-Identifier: Apache-2.0
//
// The leader's information about one other member, which decides what is sent to it (thesis 10.2.1):
//   probe      one message at a time, until the logs agree
//   replicate  a stream of entries within a window; a rejection leads back to `probe`
//   snapshot   the member needs entries that the leader has dropped, and is offered a snapshot instead
//
// From the offer of a snapshot until the member is near the end of the log, the leader keeps the entries that the
// member needs next (P64).
//
// Each rejection in `replicate` narrows the window to half of the messages in flight, and each acknowledged message
// widens it by one. A transport that reorders brings many late rejections and acknowledgements for one window.
// Otherwise each such pair would send another whole window.
//
// Laws: match < next. Match never falls, unless the member has lost entries. The window is bounded. In `probe`, at most
// one message with entries is in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/base/queue.h"
#include "zraft/base/time.h"
#include "zraft/raft/pace.h"
#include "zraft/raft/replication_limits.h"
#include "zraft/raft/types.h"

namespace zraft::raft {

class Progress {
 public:
  enum class State : std::uint8_t { probe, replicate, snapshot };

  Progress(NodeId id, Index last, Instant heard) : id_(id), next_(zraft::raft::next(last)), heard_(heard) {}

  [[nodiscard]] NodeId id() const { return id_; }
  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] Index match() const { return match_; }
  [[nodiscard]] Index next() const { return next_; }
  // The last sign of life. The election of the leader is one, and so is a message of the member's process in another
  // group. That is enough to go on leading, but not to rely on the member.
  [[nodiscard]] Instant heard() const { return heard_; }
  // The last message of the member itself to this leader.
  [[nodiscard]] std::optional<Instant> answered() const { return answered_; }
  [[nodiscard]] Round acknowledged() const { return acknowledged_; }
  // Until when the member elects no other leader, according to its answer to the newest heartbeat.
  [[nodiscard]] Instant lease_end() const { return lease_end_; }
  [[nodiscard]] const Pace& pace() const { return pace_; }
  [[nodiscard]] Pace& pace() { return pace_; }
  [[nodiscard]] std::size_t inflight_bytes() const { return inflight_bytes_; }
  [[nodiscard]] std::size_t inflight_messages() const { return inflight_.size(); }

  [[nodiscard]] bool can_send(const ReplicationLimits& limits) const;

  void on_heard(Instant now) { heard_ = now; }
  void on_answer(Instant now) { answered_ = heard_ = now; }
  // The member has answered a heartbeat of this round, and grants a lease from the time at which that was sent.
  void on_round(Round round, Instant sent, Duration lease);
  // A message with the entries [next, last] was sent; without entries if `last` < next.
  void on_sent(Index last, std::size_t bytes);
  // Returns true if match rose.
  bool on_appended(Index match);
  // The member needs entries that the leader has dropped, and is offered a snapshot that ends at `last`.
  void begin_snapshot(Position last);
  // In the state `snapshot`: the end of the offered one.
  [[nodiscard]] Position snapshot() const { return snapshot_; }
  // The member has reached the log, and continues with the entries after match().
  void end_snapshot();
  // True from the offer of a snapshot until the member is near the end of the log.
  [[nodiscard]] bool catches_up() const { return catches_up_; }
  void end_catching_up() { catches_up_ = false; }
  // The member needs the entries after this index next.
  [[nodiscard]] Index wanted_after() const { return state_ == State::snapshot ? snapshot_.index : match_; }
  // The member has lost acknowledged entries, and its log can agree up to `agreed` at most. It may have forgotten its
  // promises too, so no answer to a heartbeat that was sent until `now` grants a lease any more.
  void on_lost_entries(Index agreed, Instant now);
  // The entry that the leader has appended for the last loss of the member, and the request that reported it
  // (lost_entries.cc). 0: there was none.
  [[nodiscard]] Index fence() const { return fence_; }
  [[nodiscard]] std::optional<std::uint64_t> attempt() const { return attempt_; }
  void set_fence(std::uint64_t attempt, Index fence) { attempt_ = attempt, fence_ = fence; }
  // When the leader last made up for messages that may have been lost.
  [[nodiscard]] Instant repeated() const { return repeated_; }
  void on_repeated(Instant now) { repeated_ = now; }
  [[nodiscard]] bool is_full() const { return is_full_; }
  void set_full(bool is_full) { is_full_ = is_full; }
  // The logs can agree up to `agreed` at most. Returns false if the rejection is out of date (P32).
  bool on_rejected(Index rejected, Index agreed);

  // --- while the member needs entries that are only on the disk (old_log.cc) ---

  // The member has no later term before next(). It holds only until the logs have agreed.
  void set_term_max(Term term) { term_max_ = term; }
  // Where the logs can agree at most.
  [[nodiscard]] Position bound() const { return {state_ == State::probe ? term_max_ : Term{UINT64_MAX}, next_ - 1}; }
  [[nodiscard]] bool awaits_disk() const { return awaits_disk_; }
  void set_awaits_disk(bool awaits) { awaits_disk_ = awaits; }
  // Entries from the disk were sent, from `previous` to `last`. Requires: match() <= previous < next().
  void on_sent_old(Position previous, Position last, std::size_t bytes);
  // The entry before next(), if the disk has told it.
  [[nodiscard]] std::optional<Position> old_previous() const;
  // Forgets the messages in flight.
  void probe_again();

 private:
  static constexpr std::size_t unlimited = SIZE_MAX / 2;

  struct Inflight {
    Index last;
    std::size_t bytes;
  };

  NodeId id_;
  State state_ = State::probe;
  bool probe_is_out_ = false;
  Index match_;
  Index next_;
  Index fence_;
  Instant heard_;
  std::optional<Instant> answered_;
  Round acknowledged_;
  Instant lease_from_;  // answers to earlier heartbeats grant no lease
  Instant lease_end_;
  Instant repeated_;
  Pace pace_;
  std::optional<std::uint64_t> attempt_;
  bool is_full_ = false;
  Position snapshot_;
  bool catches_up_ = false;
  bool awaits_disk_ = false;
  Term term_max_{UINT64_MAX};
  std::optional<Position> old_previous_;
  Queue<Inflight> inflight_;
  std::size_t inflight_bytes_ = 0;
  std::size_t window_ = unlimited;  // in messages; ReplicationLimits apply too
};

// Sorted by id.
class Progresses {
 public:
  // Replaces the list by the other members of `membership`, and keeps the state of those that remain (P58). New ones
  // count as heard at `heard`.
  void follow(const Membership& membership, NodeId self, Index last, Instant heard);
  [[nodiscard]] Progress* find(NodeId id);
  [[nodiscard]] const Progress* find(NodeId id) const;
  [[nodiscard]] auto begin() { return all_.begin(); }
  [[nodiscard]] auto end() { return all_.end(); }
  [[nodiscard]] auto begin() const { return all_.begin(); }
  [[nodiscard]] auto end() const { return all_.end(); }

 private:
  std::vector<Progress> all_;
};

}  // namespace zraft::raft
