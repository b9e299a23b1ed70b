// SPDX-License-Identifier: Apache-2.0
//
// The Raft protocol, without clock, threads, files, sockets or logger. Inputs and outputs are values. The caller passes
// each input to step() with the current time, and gets the resulting actions from take_output(). One output may cover
// many steps, which makes group commit possible. The core holds back each promise (a vote, an acknowledgement, the
// leader's count of its own copy) until the write that it needs is durable, so the caller does not have to order
// anything.
//
// Handlers do not write to the log themselves. Otherwise each of them would need extra states for a write in progress.
//
// Laws, checked after each step in debug builds and in the simulator (invariants.cc):
//   base <= snapshot <= applied <= handed <= commit <= last
//   handed <= durable <= last
//   the term and the commit index never go back
//   a leader voted for itself and only appends; match <= last, match < next
// Thesis: 3 (elections, replication, commit), 6.4 (reads), 9.6 (pre-vote), 10.2.1 (parallel disk writes).
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "zraft/base/random.h"
#include "zraft/base/time.h"
#include "zraft/raft/input.h"
#include "zraft/raft/log_window.h"
#include "zraft/raft/output.h"
#include "zraft/raft/progress.h"
#include "zraft/raft/promises.h"
#include "zraft/raft/quorum.h"
#include "zraft/raft/reads.h"

namespace zraft::raft {

struct Config {
  GroupId group;
  NodeId self;
  // Minimum election timeout. A follower that hears no leader campaigns after a random time between this and twice
  // this. A leader that hears no quorum for this long steps down.
  Duration election_timeout = Duration::milliseconds(300);
  Duration heartbeat_interval = Duration::milliseconds(60);
  std::size_t command_bytes_max = std::size_t{2} << 20;       // beyond: too_large
  std::size_t uncommitted_bytes_max = std::size_t{64} << 20;  // beyond: busy (P35)
  std::size_t log_bytes_max = std::size_t{4} << 30;           // entries in memory; beyond: busy
  // Size of the entries that are kept although a snapshot covers them, for members that lag a little.
  std::size_t log_bytes_retained = std::size_t{8} << 20;
  std::size_t reads_max = 100'000;  // waiting for a round; beyond: busy
  ReplicationLimits replication;
  // Allows this member to answer reads by its lease while it leads, and to grant one while it follows.
  bool lease_reads = false;
  // This member elects no leader before this time. The caller must set it if the member has run with lease_reads and a
  // longer election timeout, until that timeout has passed since then.
  Instant promised_until{};
  // Safety margin of a lease, in percent of the election timeout. It must cover the difference in speed of any two
  // clocks.
  std::int64_t lease_margin_percent = 10;
  // Idle time after which a group stops its heartbeats (quiesce.cc). Requires a caller that monitors the processes of
  // the members (Wake). 0: never.
  Duration quiesce_after{};
  std::uint64_t seed = 1;   // for election timeouts and the numbers of attempts
  bool check_laws = false;  // after every step
};

// The state of a member at start-up. Its membership is in `base`, in `snapshot` or among the entries.
struct Recovered {
  HardState hard_state;
  SnapshotMeta base;
  std::vector<Record> entries;  // the log after `base`, without gaps; all durable
  SnapshotMeta snapshot;        // the newest one; the state machine was restored from it
  Index applied;                // last entry that a state machine on disk has applied; 0: none
  // This member has run before. It may have answered a heartbeat just before it stopped, and so have promised not to
  // elect another leader for an election timeout. It waits that long (thesis 6.4.1). Only an early election ends the
  // wait, and none begins while Config::lease_reads or Config::promised_until stands for the promise.
  bool is_restarted = false;
  // If the disk has lost an old segment, or the newest writes, which made the old entries unnecessary: the entries
  // after a gap that a snapshot covers. `entries` is empty then.
  std::vector<Record> later = {};
  Index lost_up_to = {};  // all entries up to here are lost, but the log on the disk still counts them; 0: none

  // The index that the newest snapshot must reach. Only a member that does not vote may do without lost entries.
  [[nodiscard]] Index snapshot_min() const {
    if (!later.empty()) return later.front().index() - 1;
    return hard_state.is_incomplete || lost_up_to < base.last.index ? base.last.index : lost_up_to;
  }
};
// Returns the entries of `later` that continue from the snapshot. None, if they conflict with it: then they were never
// committed. Requires: the snapshot reaches snapshot_min().
[[nodiscard]] std::vector<Record> entries_after(const SnapshotMeta& snapshot, std::vector<Record> later);
// Checks that the log, the snapshot and the state machine belong together, because files of different times may have
// been mixed (P69). Errors: corrupt; the text names the mismatch and says what to do.
[[nodiscard]] Result<> check(const Recovered& recovered);

// The recovery of entries that this member has lost, with one leader (lost_entries.cc).
struct Repair {
  std::optional<std::uint64_t> attempt;  // the number of the request to the leader
  Instant asked_at;
  bool is_known = false;       // the leader knows where this log ends
  std::optional<Index> fence;  // the leader's answer: everything up to here must be committed and durable
};

struct Follower {
  std::optional<NodeId> leader = {};
  Round round = {};                   // the newest one received from the leader
  std::vector<RequestId> reads = {};  // not sent to the leader yet
  std::vector<RequestId> asked = {};  // covered by the current attempt
  std::optional<std::uint64_t> attempt = {};
  Instant asked_at = {};
  Repair repair = {};
};

struct Candidate {
  enum class Phase : std::uint8_t { pre_vote, vote };
  Phase phase = Phase::pre_vote;
  std::vector<NodeId> granted;
  std::vector<NodeId> refused;
  std::vector<NodeId> incomplete;  // those that refused only because they have lost entries
};

// A handover in progress (thesis 3.10). The leader accepts no proposals and begins no change of members meanwhile.
struct Handover {
  NodeId target;
  Instant end;                  // the handover is abandoned then (P70)
  std::optional<RequestId> id;  // the request to answer, if any
  bool is_named = false;        // the caller has chosen the target; otherwise a better one may replace it
  bool is_told = false;         // the target was ready, and was asked to campaign
};

struct Leader {
  Index term_start;       // the no-op of this term; earlier entries are committed only together with it
  Progresses progresses;  // of all other members
  Reads reads;
  Instant heartbeat_due;
  bool heartbeat_wanted = false;  // waiting reads need a new round
  Instant began;
  ClusterTime time_at_begin;
  Index settled_membership;         // the newest committed membership that was processed
  std::optional<RequestId> change;  // the request of the change in progress
  std::optional<Handover> handover;
  Index front;                        // the most that a voter may have applied; at first the leader's last index
  Pace pace;                          // of this member
  Instant handover_pause;             // no automatic handover before this time
  Instant disturbed;                  // the time of the last activity
  std::vector<NodeId> agreed;         // members that agreed to quiesce since then
  bool lease_is_void = false;         // a successor was asked to campaign, so the others may elect it at any time (P40)
  std::optional<Instant> full_since;  // proposals are refused since then, because the log is full
  Instant last_heartbeats = {};       // when the last regular ones were sent
};

// An election that does not wait for the timers (early_election.cc).
struct EarlyElection {
  NodeId gone;  // the former leader, whose vote is not awaited; 0: none
  Instant end;
  bool competes = true;  // false: this member leaves the election to another one
};

using Role = std::variant<Follower, Candidate, Leader>;

class Laws;

class Core {
 public:
  // Requires: check(recovered); recovered.entries have no gaps; the membership in them is valid.
  Core(Config config, Recovered recovered, Instant now);

  void step(Instant now, Input input);
  // Returns all actions since the last call. If has_more() is true afterwards, call it again soon.
  [[nodiscard]] Output take_output();
  [[nodiscard]] bool has_more() const;
  // When to pass a Tick to step() if nothing else happens; never, while the core is quiesced.
  [[nodiscard]] Instant deadline() const;

  // --- the current state ---
  [[nodiscard]] const Config& config() const { return config_; }
  [[nodiscard]] const Role& role() const { return role_; }
  [[nodiscard]] bool is_leader() const { return std::holds_alternative<Leader>(role_); }
  [[nodiscard]] std::optional<NodeId> leader() const;
  // Thesis 6.4.1: true if no other leader can have committed anything before `now`, provided that the speeds of any two
  // clocks differ by at most lease_margin_percent. Requires: `now` is not before the last step.
  [[nodiscard]] bool has_lease(Instant now) const;
  // The cluster time that an entry appended at `now` gets. Empty if this member does not lead.
  [[nodiscard]] std::optional<ClusterTime> cluster_time(Instant now) const;
  // The voter to which this leader would hand over, among those that are allowed. Empty: none, or it does not lead.
  [[nodiscard]] std::optional<NodeId> successor(const std::function<bool(NodeId)>& is_allowed = nullptr) const;
  // When this member last heard a leader.
  [[nodiscard]] Instant leader_heard() const { return leader_heard_; }
  [[nodiscard]] bool has_had_leader() const { return has_had_leader_; }
  [[nodiscard]] const HardState& hard_state() const { return hard_; }
  [[nodiscard]] Term term() const { return hard_.term; }
  [[nodiscard]] Index commit() const { return commit_; }
  [[nodiscard]] Index applied() const { return applied_; }
  [[nodiscard]] Index durable() const { return promises_.durable(); }
  [[nodiscard]] const LogWindow& log() const { return log_; }
  [[nodiscard]] const SnapshotMeta& snapshot() const { return snapshot_; }  // the newest one
  [[nodiscard]] const Membership& membership() const { return log_.membership(); }
  // The members to which messages may be sent: those of the membership in force, and those that it has just removed.
  [[nodiscard]] std::vector<Member> reachable() const;
  // This leader sends no heartbeats, or this follower expects none.
  [[nodiscard]] bool is_quiesced() const { return is_quiesced_; }
  [[nodiscard]] bool reads_old_log() const { return reads_old_log_; }  // see OldLog
  // This member was removed from its group, or is an old copy of a member (replacement.cc). It can be stopped.
  [[nodiscard]] bool is_removed() const { return is_removed_; }
  // How many of the first records in an Append of this term a member must take although its memory or its disk is full:
  // those without a command, which are small, and those without which its leader cannot commit (log_limits.cc).
  [[nodiscard]] std::size_t count_exempt(Term term, const Append& append) const;

 private:
  // A change of role that a handler requests. settle() performs it after dispatch, because assigning a variant inside
  // its own visit is undefined behaviour that no sanitizer reports.
  struct BecomeFollower {
    std::optional<NodeId> leader;
    const char* why;
  };
  struct BecomeCandidate {
    Candidate::Phase phase;
    bool is_transfer = false;
  };
  struct BecomeLeader {};
  using Change = std::variant<std::monostate, BecomeFollower, BecomeCandidate, BecomeLeader>;

  // core.cc: dispatch, changes of role, output
  void on(const Tick&);
  void on(const Receive&);
  void on(const Propose&);
  [[nodiscard]] std::size_t count_acceptable(Leader& role, const Batch& batch);
  void on(const ReadBarrier&);
  void on(const Reconfigure&);
  void on(const Transfer&);
  void on(const Written&);
  void on(const Applied&);
  void on(const SnapshotSaved&);
  void on(const FreeLog&);
  void on(const SnapshotInstalled&);
  void on(const Wake&);
  void on(const Heard&);
  void on(const Announce&);
  void on(const OldLog& input) { reads_old_log_ = input.is_readable; }
  void on(const OldEntries&);
  void on(const Gone& input);
  void on(const LookForLeader& input);
  void settle();
  void become(BecomeFollower);
  void become(BecomeCandidate);
  void become(BecomeLeader);
  Write& write();
  void save_hard_state();
  void send(NodeId to, Body body, Promises::Needs needs = Promises::Needs::term);
  void tell(Event::Kind kind, NodeId peer = {}, Position position = {}, const char* why = "");
  void ignore(const Message& message, const char* why);
  void hand_over_committed();
  void commit_to(Index index);

  // Each message has one handler, in the role that acts on it (message.h).
  void on(const Message&, const RequestPreVote&);
  void on(const Message&, const RequestVote&);
  void on(const Message&, const Removed&);
  void on(const Message&, const StaleTerm&) {}  // admit() has compared its term
  void on(Candidate&, const Message&, const PreVote&);
  void on(Candidate&, const Message&, const Vote&);
  void on(Follower&, const Message&, const Append&);
  void on(Follower&, const Message&, const Heartbeat&);
  void on(Follower&, const Message&, const OfferSnapshot&);
  void on(Follower&, const Message&, const TimeoutNow&);
  void on(Follower&, const Message&, const ReadIndex&);
  void on(Follower&, const Message&, const Committed&);
  void on(Leader&, const Message&, const Appended&);
  void on(Leader&, const Message&, const AppendRejected&);
  void on(Leader&, const Message&, const HeartbeatReply&);
  void on(Leader&, const Message&, const RequestReadIndex&);
  void on(Leader&, const Message&, const LostEntries&);

  // election.cc: thesis 3.4, 3.6.1, 9.6
  void on(Follower&, const Tick&);
  void on(Candidate&, const Tick&);
  bool admit(const Message& message);  // the first check of every message (P21); false: the message is finished
  void rise_to(Term term, NodeId told_by, std::optional<NodeId> leader);
  struct Objection {
    const char* why = nullptr;  // null: there is none
    bool is_incomplete = false;
  };
  [[nodiscard]] Objection objection_to(const Message& message, Position last) const;
  [[nodiscard]] bool is_protecting_leader() const;
  [[nodiscard]] bool refuses_candidates() const { return is_protecting_leader() && !is_in_early_election(); }
  [[nodiscard]] RequestPreVote request_for_pre_vote() const;
  [[nodiscard]] bool can_campaign() const;
  [[nodiscard]] bool disk_answers() const;
  [[nodiscard]] bool machine_hangs() const;
  [[nodiscard]] bool is_only_voter() const;
  [[nodiscard]] std::optional<RequestPreVote> request_for_leader() const;
  void look_for_leader();
  void ask_voters(const Body& request);
  void answer_vote(const Message& message, const RequestVote& body);
  void count_vote(Candidate& role, NodeId voter, Vote vote);
  void arm_election();

  // early_election.cc
  [[nodiscard]] bool is_in_early_election() const;
  [[nodiscard]] bool competes_early() const;
  [[nodiscard]] bool begin_early_election(NodeId gone);
  void note_leaderless(NodeId voter);
  [[nodiscard]] bool is_better_than(NodeId rival, const RequestPreVote& request) const;
  [[nodiscard]] bool compete_with(NodeId rival, const RequestPreVote& request);
  void ask_again_early();
  void end_early_election();

  // replication.cc: thesis 3.5, 3.6.2, 6.4, 10.2.1
  void on(Leader&, const Tick&);
  void append_own(EntryType type, BytesView payload, BytesView rest = {});
  void append_own_batch(EntryType type, Batch batch);
  void append_own(Record record);
  void replicate(Leader& role);
  void heartbeat(Leader& role);
  [[nodiscard]] Heartbeat heartbeat_for(const Progress& progress) const;
  void postpone_heartbeats(Leader& role);
  void send_entries(Progress& progress);
  void repeat_what_is_lost(Progress& progress);
  void advance_commit(Leader& role);
  void note_pace(Leader& role, Progress& progress, std::optional<Index> applied);
  // The largest value that a quorum has reached, if this leader has reached `own`.
  template <class Value, class ValueOf>
  [[nodiscard]] Value quorum_of(const Leader& role, Value own, ValueOf value_of) const;
  void follow(Follower& role, NodeId leader);
  [[nodiscard]] HeartbeatReply reply_to(const Heartbeat& body) const;
  void acknowledge(const Follower& role, Index match);
  [[nodiscard]] bool has_quorum_contact(const Leader& role) const;
  [[nodiscard]] bool is_well_formed(const Message& message, const Append& body) const;
  [[nodiscard]] ClusterTime cluster_time(const Leader& role, Instant now) const;
  void take_entries(std::span<const Record> entries);
  void learn_commit(Index index);

  // log_limits.cc
  [[nodiscard]] bool shrink_log_to(std::size_t bytes_max);
  [[nodiscard]] bool has_room() const;
  void make_room_to_lead();
  [[nodiscard]] Code may_append(Leader& role, std::size_t payload_size, std::size_t taken);
  [[nodiscard]] std::span<const Record> acceptable_entries(const Append& append);

  // snapshots.cc: thesis 5
  void resume(std::vector<Record> later);
  void take_over(const SnapshotMeta& snapshot);
  void cut_log();
  [[nodiscard]] Index index_to_cut_to() const;
  void offer_snapshot(Progress& progress);
  void repeat_offer(Progress& progress);

  // old_log.cc
  void catch_up(Progress& progress);
  void look_for_lost_message(Progress& progress);

  // lost_entries.cc
  [[nodiscard]] bool holds(const Heartbeat& body) const;
  void notice_loss(Follower& role, const Heartbeat& body);
  [[nodiscard]] bool may_confirm(const Follower& role) const;
  [[nodiscard]] bool is_fenced(const Progress& progress) const { return commit_ < progress.fence(); }
  void drive_repair(Follower& role);

  // read_index.cc: thesis 6.4, 6.4.1
  void on(Follower&, const ReadBarrier&);
  void on(Candidate&, const ReadBarrier&);
  void on(Leader&, const ReadBarrier&);
  void ask_leader(Follower& role);
  void ask_leader_again(Follower& role);
  void refuse_reads(Follower& role);
  void settle_reads(Leader& role);

  // reconfigure.cc: thesis 4.1 to 4.3
  [[nodiscard]] std::optional<Code> reason_to_refuse(const Leader& role, const Reconfigure& input) const;
  [[nodiscard]] bool names_removed(const Membership& wanted) const;
  [[nodiscard]] bool would_work(const Leader& role, const Membership& wanted) const;
  [[nodiscard]] bool can_vote(const Progress& progress) const;
  [[nodiscard]] bool has_caught_up(const Progress& progress) const;
  void adopt(Leader& role, const Membership& membership);
  void drive_membership(Leader& role);
  void settle_membership(Leader& role);
  void promote(Leader& role);
  static constexpr std::int64_t long_silence = 10;  // election timeouts without a leader
  void be_removed(NodeId told_by, const char* why = "");
  bool finds_itself_removed();
  bool tell_removed(NodeId who, Index its_membership);

  // replacement.cc
  [[nodiscard]] bool drops_only_lost(const Reconfigure& input) const;
  [[nodiscard]] bool may_have_third_voter() const;
  [[nodiscard]] bool succeeds_voter(NodeId learner) const;
  [[nodiscard]] bool is_survivor_of(NodeId lost) const;
  void replace_without_leader(const Reconfigure& input);
  void append_as_founder(const Membership& wanted);
  [[nodiscard]] Index membership_to_show(NodeId other) const;
  void show_membership(NodeId to);
  [[nodiscard]] bool is_old_copy(const Message& message) const;

  // handover.cc: thesis 3.10
  [[nodiscard]] bool can_serve(const Progress& progress) const;
  [[nodiscard]] bool is_late(const Leader& role) const;
  void hand_over(Leader& role, Handover handover);
  void drive_handover(Leader& role);
  void give_way(Leader& role, const Tick& tick);
  void leave_stalled_disk(Leader& role);
  void leave_office(Leader& role);

  // quiesce.cc
  [[nodiscard]] bool disturbs(const Input& input) const;
  void wake(const Input& input);
  [[nodiscard]] bool is_away(const Progress& progress) const;
  [[nodiscard]] bool may_quiesce(const Leader& role) const;
  void try_to_quiesce(Leader& role);
  void take_agreement(Leader& role, NodeId member, Instant sent);
  [[nodiscard]] bool agrees_to_quiesce(const Follower& role, const Heartbeat& body) const;
  void quiesce();

  const Config config_;
  Random random_;
  Instant now_;
  HardState hard_;
  LogWindow log_;
  SnapshotMeta snapshot_;
  Index commit_;
  Index free_to_;           // drop the log up to here as soon as a snapshot covers it
  Index handed_;            // the last entry that was given out to be applied
  Index applied_;           // the last entry that the state machine has applied
  Instant applying_since_;  // when it last finished an entry, or got one while it had none
  Role role_;
  Change change_;
  Instant election_due_;
  Instant leader_heard_;  // survives a change of role and term, like the promise not to elect another leader
  Promises promises_;
  Output out_;
  std::optional<NodeId> told_removed_by_;  // who claimed that this member was removed, since it last heard a leader
  bool is_removed_ = false;
  bool has_had_leader_ = false;  // since its start, this member has led or followed
  bool is_quiesced_ = false;
  bool reads_old_log_ = false;
  Instant next_ignored_;  // no ignored message is reported before this time
  std::optional<EarlyElection> early_election_;
  // The voters that have asked for a leader since LookForLeader. No value: this member does not count them.
  std::optional<std::vector<NodeId>> leaderless_voters_;
};

template <class Value, class ValueOf>
Value Core::quorum_of(const Leader& role, Value own, ValueOf value_of) const {
  const auto value = [&](NodeId id) {
    if (id == config_.self) return own;
    const Progress* progress = role.progresses.find(id);
    const bool counts = progress != nullptr && !(is_fenced(*progress) && may_have_third_voter());
    return counts ? std::invoke(value_of, *progress) : Value{};
  };
  const auto is_incomplete = [&](NodeId id) {
    const Progress* progress = role.progresses.find(id);
    return progress != nullptr && is_fenced(*progress);
  };
  return quorum_value(membership(), value, is_incomplete);
}

}  // namespace zraft::raft
