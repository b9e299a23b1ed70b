// SPDX-License-Identifier: Apache-2.0
//
// One member of one group, and the only class that connects a core to the outside world. Inputs are queued. Once in
// each turn of the event loop, the node passes all of them to the core and performs the resulting output: it sends
// messages, starts one disk write, and applies committed entries. Requests that arrive during one turn therefore share
// one write (group commit).
//
// Everything runs on the loop. No callback runs before the function that received it returns.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/node/loop.h"
#include "zraft/node/growth_guard.h"
#include "zraft/node/machine_runner.h"
#include "zraft/node/old_log_reads.h"
#include "zraft/node/request_times.h"
#include "zraft/node/settings.h"
#include "zraft/node/settled.h"
#include "zraft/node/storage.h"
#include "zraft/node/transport.h"
#include "zraft/raft/core.h"

namespace zraft::node {

// The result of a request. `leader` is the member to ask instead, if it is known.
struct Reply {
  Error error;  // code ok: success
  Bytes data;
  std::optional<raft::NodeId> leader;
  std::vector<Watchable> watchable = {};  // for a query: what a watch on it observes, after `index`
  raft::Index index = {};                 // the entry of a proposal; of a query: the last entry that it has seen
  bool is_of_machine = false;  // the error is from the state machine, and would be the same at any other member
  raft::Term term = {};        // of this member, after a proposal or a query
  ClusterTime time = {};       // when a leader answered a query
  std::optional<std::vector<Settled>> each = {};  // if propose_all() has succeeded
  // Set in an early reply of propose_all(): `each` begins at the entry with this number, counted from 0.
  std::optional<std::size_t> early_from = {};
  bool is_machine_busy = false;  // after a proposal: the state machine has lately applied entries most of the time
  Cause cause = Cause::none;     // of the error
};
using Done = MoveOnlyFunction<void(Reply)>;

// Ties a command to one leadership of this member, or to the limits of another member.
struct Binding {
  raft::Term term = {};                     // see raft::Propose
  std::shared_ptr<void> context = nullptr;  // see Command
  raft::GroupId group = {};                 // a group that is created again counts its terms anew
  bool is_admitted = false;                 // see raft::Propose; `too_large` of the state machine is ignored too
};

enum class ReadMode : std::uint8_t {
  linearizable,  // sees every write that was acknowledged before the read began; the leader answers
  lease,         // like linearizable, but without a round of heartbeats while a lease is valid; relies on clocks
  follower,      // like linearizable, but any member answers; it asks the leader for the index
  stale,         // the state that this member has applied
  bounded,       // a state that was linearizable at most as long ago as the caller allows; any member answers
};

// Receives the events of a node. It must not call the node.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void on_event(const raft::Event& event) = 0;
  // The observer may take the changes of the effects, and nothing else.
  virtual void on_applied(const AppliedEntries& entries) { (void)entries; }
  // The state machine has applied a batch of entries.
  virtual void on_batch_applied(Duration took) { (void)took; }
  // For a machine with a LargeState: see MachineRunner::Owner.
  virtual void on_state_changed() {}
  virtual void on_answering(raft::Index first) { (void)first; }
  virtual void on_log_resized() {}
  // The leader has looked at the clock. It does so at least once in an election timeout, unless it is quiesced.
  virtual void on_tick() {}
  // The member gets its next entries from the disk (code ok), or a snapshot for this reason.
  virtual void on_old_log(raft::NodeId member, const Error& why) { (void)member, (void)why; }
  // True if the log must take no new commands now, because the host needs the memory.
  [[nodiscard]] virtual bool is_short_of_memory() const { return false; }
  // Entries were refused or dropped for lack of disk space. Node::shortage() says more.
  virtual void on_disk_short() {}
  // A proposal or a query has ended. Refused ones are not reported.
  virtual void on_ended(const RequestTimes& times) { (void)times; }
  // The state machine was restored from this snapshot of another member.
  virtual void on_installed(const raft::SnapshotMeta& snapshot) { (void)snapshot; }
  // A snapshot could not be written or fetched, which has no other effect. It is retried after `again`.
  virtual void on_snapshot_failed(const Error& why, Duration again) { (void)why, (void)again; }
  virtual void on_leader_changed() {}  // also if the member only forgets its leader, which is no event
  // This member was removed from its group. The node continues, but has nothing more to do.
  virtual void on_removed() {}
  // The node has stopped for good, because its disk or its state machine failed.
  virtual void on_stopped(const Error& why) = 0;
};

class Node final : private MachineRunner::Owner {
 public:
  struct Seams {
    Loop& loop;
    Worker& worker;
    GroupLog& log;
    Snapshots& snapshots;
    Transport& transport;
    std::shared_ptr<Machine> machine;  // restored from the newest snapshot
    Observer& observer;
  };
  struct Options {
    raft::Config core;
    SyncMode sync_mode = SyncMode::durable;
    SnapshotRules snapshots;
    std::size_t requests_max = 100'000;  // in progress; beyond: busy
    std::uint64_t snapshot_overhead = 0;  // what the transfer of a snapshot counts beside its bytes
    raft::Index half_fetched = {};        // the end of a snapshot that an earlier process began to fetch; 0: none
    Duration machine_patience = {};       // see host::Options
  };

  Node(Seams seams, Options options, raft::Recovered recovered);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  void receive(raft::Message message);
  // The process of a member was lost, is gone or has returned (see Transport).
  void wake();
  // This member or another one has just started (raft::LookForLeader).
  void look_for_leader();
  [[nodiscard]] bool is_leader_gone() const;
  // This member is about to stop. No leader hands over to it then; it may still win an election.
  void announce_end();

  // Replicates and applies `data`. ok: it was applied, and Reply::data is the result of the state machine. not_leader,
  // busy, too_large, stopped: it was not applied, and never will be. timeout_unknown_outcome: it may or may not be
  // applied.
  void propose(Bytes data, Instant deadline, Done done) {
    propose(raft::EntryType::command, std::move(data), deadline, std::move(done));
  }
  // The same for an entry of the session layer, which may return error codes of its own (session/entry.h). The
  // `command` of a write may come apart from the rest of its entry, which saves a copy.
  void propose(raft::EntryType type, Bytes data, Instant deadline, Done done, Piece command = {},
               Binding binding = {});
  // The same for a batch, whose commands must have an owner. An error holds for all entries. Otherwise Reply::each has
  // the results of the first ones, and the others were not applied and never will be. While some are applied and
  // others wait, `done` gets early replies. The last reply repeats their results.
  void propose_all(raft::EntryType type, raft::Batch batch, Instant deadline, Done done);

  // Queries the state machine. timeout: there was no answer in time. `staleness_max` is the maximum age of the answer
  // with ReadMode::bounded. If the last linearizable read at this member is recent enough, the query uses its index.
  // Otherwise the query becomes a linearizable read itself. With ReadMode::stale, the query waits until this member has
  // applied the entry `after`.
  void query(Bytes data, ReadMode mode, Instant deadline, Done done, Duration staleness_max = {},
             raft::Index after = {}, Abandoned is_abandoned = nullptr);
  // A read with ReadMode::follower, without a query: Reply::index is applied here.
  void read_barrier(Instant deadline, Done done);
  // Answers after a round trip to a majority, like read_barrier() before it waits for the state machine.
  void ping(Instant deadline, Done done);
  // Answers when this member has applied the entry, which the caller knows to be committed.
  void await(raft::Index index, Instant deadline, Done done);
  // Ends all requests, because the node is about to be destroyed.
  void end_requests(const std::string& why);
  // Stops for good, because of a failure that this node has not met itself. Requires: it has not stopped.
  void stop(Error why);

  // Whether somebody waits for changes at this member. A follower then learns of each commit soon, and does not wait
  // for the next heartbeat.
  void set_awaited(bool is_awaited);

  // Changes the members (errors: see raft::Reconfigure). ok: the new membership is committed. A change continues after
  // the deadline, so its outcome is then unknown (timeout_unknown_outcome).
  void reconfigure(raft::Reconfigure change, Instant deadline, Done done);  // sets the id of the change
  void reconfigure(raft::Index expected, raft::Membership wanted, Instant deadline, Done done) {
    reconfigure({.id = {}, .expected = expected, .wanted = std::move(wanted)}, deadline, std::move(done));
  }

  // Hands over leadership (errors: see raft::Transfer). `is_chosen`: a client asks for it. Such a client may also name
  // the member that leads already.
  void transfer(std::optional<raft::NodeId> target, Instant deadline, Done done, bool is_chosen = false);
  // Whether a client has chosen the leader of this term. Only the two members of the transfer know that.
  enum class Choice : std::uint8_t { none, this_member, other_member };
  [[nodiscard]] Choice choice() const;

  // Writes a snapshot, now or after more entries. ok: it is durable.
  void save_snapshot(SnapshotSaver::Saved done, bool tidies = false);
  // Writes a new snapshot because the newest one was lost, even if nothing was applied since.
  void replace_snapshot();
  // Another member needs a snapshot that reaches `index`. Writes one if there is none, and if that is possible now.
  void need_snapshot(raft::Index index);

  // Drops the log up to `index` as soon as a snapshot or a sync covers it (raft::FreeLog), and asks for one.
  void free_log(raft::Index index);
  // Asks for a snapshot or a sync, after which the log keeps only its usual tail.
  void shorten_log() { runner_.saver().shorten_log(); }
  // How many bytes of the old log the disk should keep now, because another member may need them.
  [[nodiscard]] std::uint64_t old_log_wanted() const;
  [[nodiscard]] std::uint64_t state_bytes() const;  // about the size of a snapshot

  // At the leader: passes the sessions that seem to have expired, and the cluster time, to `then`. It is not called if
  // this member does not lead, or stops.
  void look_at_sessions(MoveOnlyFunction<void(ClusterTime now, Sessions)> then);
  // See MachineRunner::when_free().
  void when_machine_is_free(Task task) { runner_.when_free(std::move(task)); }
  // Whether a leader tells its followers of each commit at once, and not with the next entries or heartbeat.
  void set_announces_commits(bool announces) { announces_commits_ = announces; }

  [[nodiscard]] const raft::Core& core() const { return core_; }
  [[nodiscard]] const MachineRunner& runner() const { return runner_; }
  [[nodiscard]] const SnapshotSaver& saver() const { return runner_.saver(); }
  [[nodiscard]] const std::optional<Error>& stopped() const { return stopped_; }
  // Returns the state from which another node can continue, as after a restart of the process. First makes everything
  // durable that this node has received or promised. Requires: stopped(). Errors: the log has failed.
  void release_log(MoveOnlyFunction<void(Result<raft::Recovered>)> done);
  // Passes the last changes of the log on to the disk, which then has what core().log() has. Requires: the node has
  // stopped, or is about to be destroyed.
  void write_rest();
  [[nodiscard]] GrowthGuard::Shortage shortage() const { return growth_.shortage(); }
  // For how long this leader has had entries without committing any.
  [[nodiscard]] Duration commit_wait() const;
  // The entries that are proposed or in the log, and not applied yet.
  [[nodiscard]] std::size_t unapplied() const;
  [[nodiscard]] std::size_t unapplied_bytes() const;
  // The time of the fastest write to the log. 0: there was none.
  [[nodiscard]] Duration shortest_write() const { return shortest_write_; }
  [[nodiscard]] std::size_t requests_max() const { return requests_max_; }
  // True if a proposal has a position in the log but no answer yet.
  [[nodiscard]] bool has_accepted() const { return first_up_to(Stage::accepted, {UINT64_MAX}) != requests_.end(); }

 private:
  // The stage of a request. Requests in one stage are sorted by their index in the log, then by arrival.
  enum class Stage : std::uint8_t {
    core,      // waits for the core
    accepted,  // a proposal that has a place in the log
    read,      // a read that waits until an index is applied
    machine,   // a read that waits for the state machine
  };
  struct Place {
    Stage stage;
    raft::Index index;
    raft::RequestId id;
    friend auto operator<=>(const Place&, const Place&) = default;
  };
  struct Request {
    Done done;
    Instant deadline;
    Bytes query;
    raft::Term term;  // of an accepted proposal
    bool is_read = false;
    bool by_lease = false;
    std::optional<Duration> staleness_max;  // of a read that uses the index of an earlier one
    Instant since;                          // the answer includes everything that was committed at this time
    Instant arrived = {};                   // of a proposal or a query; see RequestTimes
    Instant accepted = {};
    bool is_barrier = false;
    Abandoned is_abandoned = nullptr;
    std::size_t count = 0;              // of propose_all(): its entries. Its place is that of the first one
    std::vector<Settled> settled = {};  // those that were applied so far
    std::size_t told = 0;               // in early replies
    std::shared_ptr<void> context = nullptr;
    // A transfer or a change of members may be what ends the other requests. The core limits how many of them wait.
    bool bypasses_requests_max = false;
    bool is_ping = false;
  };
  using Requests = std::map<Place, Request>;
  // The last read that other members have confirmed: `index` covers everything that was committed at `since`.
  struct Seen {
    Instant since;
    raft::Index index;
  };

  [[nodiscard]] const Seen* seen_within(Duration staleness_max, Instant now) const;
  void give(Instant now, raft::Input&& input);
  [[nodiscard]] bool finds_no_room(raft::Input& input, std::size_t& taken);
  [[nodiscard]] bool drops_entries(raft::Term term, raft::Append& append, std::size_t& taken);
  [[nodiscard]] bool refuses_proposal(const raft::Propose& propose, std::size_t& taken);
  [[nodiscard]] Instant next_look_at_call() const;
  void look_at_call();
  [[nodiscard]] bool is_in_excused_call() const;
  void want_turn();
  void turn();
  void perform(raft::Output output);
  void mark_choice(raft::Message& message);
  void connect();
  void forget_removed_later();
  [[nodiscard]] bool may_apply_later() const;
  [[nodiscard]] Instant next_batch_due() const;
  void start(raft::Write write);
  void fetch(const raft::Fetch& wanted);
  void weigh_old_log();
  void read_old_log(const raft::ReadOldLog& wanted);
  void on_applied(const AppliedEntries& entries) override;
  void on_applied_to(raft::Index index) override;
  void on_saved(const raft::SnapshotMeta& meta) override;
  void on_restored(const raft::SnapshotMeta& meta) override;
  void on_broken(const Error& why) override;
  void on_snapshot_failed(const Error& why, Duration again) override;
  void on_state_changed() override { seams_.observer.on_state_changed(); }
  void on_answering(raft::Index first) override { seams_.observer.on_answering(first); }
  [[nodiscard]] raft::SnapshotMeta meta_at(raft::Index index) const override { return core_.log().meta_at(index); }
  [[nodiscard]] std::size_t log_bytes_between(raft::Index first, raft::Index last) const override;
  // The first request in this stage, if its index is at most `index`.
  [[nodiscard]] Requests::const_iterator first_up_to(Stage stage, raft::Index index) const;
  // Removes and returns this request; empty if there is none.
  [[nodiscard]] Requests::node_type take_up_to(Stage stage, raft::Index index);
  void move_to(Place place, Requests::node_type request);
  void settle(const AppliedEntries& entries);
  void end_proposal(Request& request, const AppliedEntries& entries, std::optional<raft::Index> own);
  void tell_early();
  void measure_load();
  void take(const raft::Answer& answer);
  void answer_reads();
  void answer_query(Requests::node_type request);
  void give_answer(raft::RequestId id, Result<Queried> answer, raft::Index seen);
  [[nodiscard]] Instant next_tick() const;
  [[nodiscard]] bool may_tick(Instant now);
  [[nodiscard]] Instant next_due() const;
  void arm_timer();
  void watch_leadership();
  void watch_commits();
  void announce_commit(bool has_proposals);
  [[nodiscard]] bool awaits_commit() const;
  void ask_for_commit();
  void sweep();
  void tell_times(const Request& request, RequestTimes times) const;
  [[nodiscard]] bool admits(Request& request);
  void answer_later(Done done, Reply reply);
  [[nodiscard]] bool is_nearly_full() const { return core_.log().bytes() > core_.config().log_bytes_max / 8 * 7; }
  [[nodiscard]] raft::RequestId ask(Request&& request);
  void keep(Place place, Request&& request);
  [[nodiscard]] raft::RequestId next_id() { return raft::RequestId{++last_request_}; }

  Seams seams_;
  const SyncMode sync_mode_;
  const std::size_t requests_max_;
  const std::uint64_t snapshot_overhead_;
  const Duration machine_patience_;
  raft::Core core_;
  MachineRunner runner_;
  GrowthGuard growth_;
  std::unique_ptr<OldLogReads> old_reads_;  // null: there was none yet
  std::vector<raft::Input> inputs_;
  std::size_t proposed_ = 0;  // entries in `inputs_`
  std::size_t proposed_bytes_ = 0;
  Duration shortest_write_;
  struct {
    raft::RequestId request;  // the last transfer that a client has asked for
    std::optional<raft::Term> of_this_member;
    std::optional<raft::Term> of_other_member;
  } choice_;
  std::size_t log_bytes_ = 0;  // as the observer knows it
  bool turn_is_wanted_ = false;
  Instant turn_began_;
  bool is_performing_ = false;  // the current turn continues anyway
  bool applies_later_ = false;  // committed entries wait in the runner for a turn after next_batch_due()
  std::uint64_t last_request_ = 0;
  Requests requests_;
  Instant sweep_due_ = Instant::never();  // no request passes its deadline before
  Instant early_due_ = Instant::never();  // of tell_early()
  CommitTimes commits_;
  raft::Index awaited_commit_;  // the first entry that this leader has not committed; 0: there is none
  Instant commit_awaited_since_;
  std::optional<Seen> seen_;          // of the newest confirmed read
  std::optional<Seen> seen_applied_;  // of an earlier one, whose index is applied
  struct {
    Instant since;
    Duration applying;     // since then
    bool is_busy = false;  // in the period before
  } load_;
  Instant looked_at_call_;
  bool was_warned_ = false;        // the observer knows that the log is nearly full for good
  std::optional<raft::Term> led_;  // the term in which this member leads
  bool is_awaited_ = false;
  bool announces_commits_ = false;
  bool ends_soon_ = false;
  bool is_asking_ = false;    // a timer will ask the leader for its commit index, if this is still necessary
  raft::Index asked_up_to_;  // once for each entry
  raft::Index announced_;    // see announce_commit()
  Instant proposed_at_;
  std::optional<Instant> timer_at_;
  Instant campaign_after_;  // the transport had too many elections
  TimerId timer_;
  TimerId forget_timer_;  // see forget_removed_later()
  raft::Index offered_;   // the end of the snapshot that is fetched; 0: none
  std::optional<raft::NodeId> leader_;  // as the observer knows it
  std::optional<Error> stopped_;
  Lifetime lifetime_;
};

}  // namespace zraft::node
