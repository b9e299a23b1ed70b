// SPDX-License-Identifier: Apache-2.0
//
// Drives the state machine of one member: applies committed entries in order, answers queries, writes snapshots, and
// restores the machine from snapshots of other members, one task at a time. A machine that may block runs on the
// Worker, in batches, so the loop never waits for it. Any other machine runs on the loop, except for the tasks that it
// calls long (large_state.h). Long queries run one at a time, on a copy if possible, so that entries and other queries
// pass them. A query that needs values from the disk waits for the Worker to fetch them, and others pass it too.
// Exceptions of user code are handled only here (W-29).
//
//   committed --> [queue] --> apply --> applied
//                               '-- a snapshot is due: captured between two commands, written by the Worker meanwhile
//   snapshot of another member: the current task ends, the machine is restored, the queue continues after the snapshot
//
// A snapshot is due when the log has grown by SnapshotRules::bytes, and at every multiple of SnapshotRules::entries,
// shifted by an offset that depends on the group. All members of a group therefore write the same snapshots, and
// different groups write at different times. A LargeState can ask for it sooner, to free memory or disk space. After an
// error, the snapshot is retried after a pause. A machine that can sync does so instead, and writes a snapshot only if
// somebody asks for one.
//
// Everything runs on the loop. Thesis 5.1.1, 5.1.2.
#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/queue.h"
#include "zraft/node/loop.h"
#include "zraft/node/machine.h"
#include "zraft/node/settings.h"
#include "zraft/node/snapshots.h"
#include "zraft/node/worker.h"
#include "zraft/raft/record.h"

namespace zraft::node {

// Becomes true, on any thread, when nobody waits for an answer any more. May be null.
using Abandoned = std::shared_ptr<const std::atomic<bool>>;

class MachineRunner {
 public:
  struct Seams {
    Loop& loop;
    Worker& worker;
    Snapshots& snapshots;
    std::shared_ptr<Machine> machine;  // shared, because a job on the worker may outlive the runner
  };
  // Receives the results. Its functions may be called within feed(), ask() and other functions of the runner.
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void on_applied(const raft::Record& record, Outcome& outcome) = 0;  // for each entry, in order
    virtual void on_applied_to(raft::Index index) = 0;                          // at the end of each batch
    virtual void on_saved(const raft::SnapshotMeta& meta) = 0;                  // in a snapshot, or by a sync
    virtual void on_restored(const raft::SnapshotMeta& meta) = 0;
    // The machine cannot continue: an entry was corrupt in memory, or the machine has failed or thrown an exception.
    virtual void on_broken(const Error& why) = 0;
    // A snapshot could not be written, which has no other effect. It is retried after `again`.
    virtual void on_snapshot_failed(const Error& why, Duration again) = 0;
    // The description of a snapshot that ends at `index`, and the size of the log between two indexes.
    [[nodiscard]] virtual raft::SnapshotMeta meta_at(raft::Index index) const = 0;
    [[nodiscard]] virtual std::size_t log_bytes_between(raft::Index first, raft::Index last) const = 0;
    [[nodiscard]] virtual std::optional<ClusterTime> time_of_leader() const { return std::nullopt; }  // if it leads
  };
  // `seen`: the last entry that the query has seen.
  using Answer = MoveOnlyFunction<void(Result<Queried>, raft::Index seen)>;
  using Saved = MoveOnlyFunction<void(Result<raft::SnapshotMeta>)>;

  // `applied` is the last entry that the machine contains, `snapshot` the end of the newest snapshot. Requires: `owner`
  // outlives this object.
  MachineRunner(Seams seams, Owner& owner, SnapshotRules rules, raft::GroupId group, raft::Index applied,
                raft::Index snapshot);
  ~MachineRunner();
  MachineRunner(const MachineRunner&) = delete;
  MachineRunner& operator=(const MachineRunner&) = delete;

  // Adds committed entries, which follow each other. Entries that the machine contains already are skipped. With
  // `may_wait`, they remain in the queue until a call without it, or until the machine is needed for another task.
  void feed(std::vector<raft::Record> records, bool may_wait = false);
  // Queries the machine, now or after more entries. An exception becomes bad_request. A query that does not run on the
  // loop does not begin after its deadline, or when it is abandoned.
  void ask(Bytes query, Answer answer, Instant deadline = Instant::never(), Abandoned is_abandoned = nullptr);
  // Checks an entry before it is proposed. Errors: those of the machine.
  [[nodiscard]] Result<> admit(raft::EntryType type, BytesView data, BytesView command) const;
  // See LargeState::adds_data().
  [[nodiscard]] bool adds_data(raft::EntryType type, BytesView data, BytesView command) const {
    return seams_.machine->adds_data(type, data, command);
  }
  // See Machine::is_vital().
  [[nodiscard]] bool is_vital(raft::EntryType type, BytesView data, BytesView command) const {
    return seams_.machine->is_vital(type, data, command);
  }
  // Passes the sessions to `then`, now or after more entries, possibly before this function returns. `then` is not
  // called if the runner stops first.
  void look_at_sessions(ClusterTime now, MoveOnlyFunction<void(Sessions)> then);
  // The same for LargeState::ends_of_leases(). Requires: the machine has a LargeState.
  void look_at_leases(ClusterTime now, ClusterTime since, MoveOnlyFunction<void(std::vector<Bytes>)> then);

  // Writes a snapshot, now or after more entries. ok: it is durable. Errors: those of the machine or the disk.
  // With `tidies`, it frees as much disk space as possible (LargeState::tidy).
  void save_now(Saved done, bool tidies = false);
  // Writes a snapshot or syncs the machine, now or after more entries, so that the log can be dropped.
  void shorten_log();
  // The group is idle. Writes a snapshot if the log is long, because this releases memory and shortens the next start.
  void on_idle();
  // Writes a new snapshot because the newest one was lost, even if nothing was applied since. Retries until it
  // succeeds.
  void replace();
  // A snapshot of another member is durable here. Restores the machine from it, unless the machine has applied as much.
  void install(const raft::SnapshotMeta& meta);

  [[nodiscard]] raft::Index applied() const { return applied_; }
  // After the last batch of entries. Zeros, unless the machine has a LargeState.
  [[nodiscard]] const StateUsage& usage() const { return usage_; }
  // When the machine applied the last batch of entries.
  struct Span {
    Instant begun;
    Instant ended;
  };
  [[nodiscard]] const Span& last_batch() const { return last_batch_; }
  // The function of the state machine that runs on the worker, and since when. Empty: none, or it is a restore.
  struct Call {
    const char* function;
    Instant since;
  };
  [[nodiscard]] const std::optional<Call>& call() const { return call_; }
  // True if that function is a query whose caller still waits.
  [[nodiscard]] bool runs_wanted_query() const;
  [[nodiscard]] bool can_sync() const { return can_sync_; }
  // The end of the newest snapshot. If the machine can sync: of the newest one that this runner has written.
  [[nodiscard]] raft::Index saved() const { return can_sync_ ? written_ : snapshot_; }
  // Why the last attempt of replace() has failed. Empty: it has not.
  [[nodiscard]] const std::optional<Error>& unreplaced() const { return unreplaced_; }
  [[nodiscard]] bool is_installing() const { return to_install_.has_value(); }
  [[nodiscard]] bool is_saving() const { return is_saving_; }
  // False while the next snapshot waits after an error, or if the machine has none.
  [[nodiscard]] bool may_save() const { return !no_snapshots_ && retry_timer_ == TimerId{}; }
  // The memory besides the log that the state frees when all entries are in a snapshot.
  [[nodiscard]] std::uint64_t copied_bytes() const {
    return usage_.copied_bytes + (is_saving_ ? saved_usage_.copied_bytes : 0);
  }
  // Writes arrive faster than snapshots take them. Snapshots on request or for a repair take long, and do not count.
  [[nodiscard]] bool is_outrun() const { return is_saving_routinely() && usage_.unsaved_percent >= 100; }
  // At their rate, writes would outrun the snapshot in progress. Short pauses now spare them a long one then.
  [[nodiscard]] bool is_ahead_of_snapshot() const;
  [[nodiscard]] bool has_stopped() const { return state_ == State::stopped; }
  [[nodiscard]] bool has_snapshots() const { return !no_snapshots_; }  // also true before the first attempt
  // The number of queries without an answer.
  [[nodiscard]] std::size_t questions() const;
  // Stops for good. Everyone who waits for an answer gets the error `stopped` with this reason.
  void stop(const std::string& why);

 private:
  // idle: no task is in progress, and none is waiting, except for a snapshot that must be delayed. busy: a call, a job
  // on the worker, or a restore is in progress.
  enum class State : std::uint8_t { idle, busy, stopped };
  struct Batch;
  struct Question {
    Bytes query;
    Answer answer;
    Instant deadline;
    Abandoned is_abandoned;
    std::shared_ptr<Fetch> fetch = {};  // of its last trial
    std::uint8_t trials = 0;
  };
  struct Asked;

  void pump();
  void pump_later();
  void rest();
  void pump_once();
  // Runs `work` on the worker or the loop, and then `then` on the loop, unless the runner was stopped meanwhile.
  template <class T>
  void on_machine(const char* function, bool is_long, MoveOnlyFunction<T(Machine&)> work,
                  MoveOnlyFunction<void(T)> then);
  void apply_batch();
  void end_batch(Batch batch);
  void look();
  void answer_on_loop();
  void answer_on_worker(Queue<Question>& questions, std::size_t count_max);
  [[nodiscard]] bool may_answer_long() const { return !long_questions_.empty() && frozen_answer_ == nullptr; }
  void answer_long();
  void await_values(Question question, std::shared_ptr<Fetch> fetch);
  void fetch_values();
  // Stops the member if its state has failed. Returns false then, and this object may be gone.
  [[nodiscard]] bool is_sound();
  void read_usage();
  void tell_time();
  void restore();
  [[nodiscard]] std::uint64_t snapshot_work() const;
  [[nodiscard]] bool has_long_log(std::uint64_t log_bytes) const;
  [[nodiscard]] std::uint64_t entries_to_mark(raft::Index index) const;
  [[nodiscard]] bool may_be_due(raft::Index first, raft::Index last) const;
  [[nodiscard]] bool is_due(raft::Index index) const;
  [[nodiscard]] bool wastes_disk() const;
  [[nodiscard]] bool may_take() const;
  [[nodiscard]] bool must_take() const;
  [[nodiscard]] bool is_saving_routinely() const { return is_saving_ && served_.empty() && !is_lost_; }
  [[nodiscard]] bool must_sync() const { return is_sync_wanted_ && !is_saving_; }
  void want_one();
  void take();
  void sync();
  void write(const raft::SnapshotMeta& meta, Result<SnapshotTask> task);
  void end_save(const raft::SnapshotMeta& meta, Result<> written);
  void retry(const Error& why);
  void broken(const Error& why);

  const Seams seams_;
  Owner& owner_;
  const SnapshotRules rules_;
  const raft::GroupId group_;
  const bool may_block_;
  const bool can_sync_;
  LargeState* const large_state_;  // may be null
  StateUsage usage_;
  bool is_next_long_ = false;  // the first entry of `queue_`
  State state_ = State::idle;
  bool is_resting_ = false;  // the time on the loop is up; a timer continues
  raft::Index applied_;
  Span last_batch_;
  std::optional<Call> call_;
  const Queue<Question>* asked_ = nullptr;  // the queue whose first questions the worker answers
  const std::shared_ptr<std::atomic<std::size_t>> asked_at_ = std::make_shared<std::atomic<std::size_t>>();
  raft::Index snapshot_;  // the end of the newest one, or the last entry before the newest sync
  raft::Index written_;   // the end of the newest snapshot that this runner has written
  StateUsage saved_usage_;  // when the newest one was taken or restored
  Queue<raft::Record> queue_;
  Queue<Question> questions_;  // with those that the worker is answering; the same for the next one
  Queue<Question> long_questions_;
  Queue<Question> unfetched_;                    // need values from the disk
  std::list<std::vector<Question>> fetching_;  // for each job on the worker
  Answer frozen_answer_;  // for the query that the worker answers from a copy; null: none
  Queue<Task> looks_;  // at sessions and leases
  bool answered_last_ = false;  // the next turn processes `queue_`
  std::optional<raft::SnapshotMeta> to_install_;
  bool is_saving_ = false;
  Instant saving_since_;
  Duration saving_took_;               // the last routine snapshot
  Instant unsaved_grew_;               // StateUsage::unsaved_percent
  bool is_wanted_ = false;             // write a snapshot as soon as possible
  bool tidies_ = false;                // see save_now()
  bool is_sync_wanted_ = false;        // sync as soon as possible, although a failed snapshot waits for its retry
  bool is_lost_ = false;               // the newest snapshot is lost: write another one, even at the same index
  std::optional<Error> unreplaced_;
  std::optional<Error> no_snapshots_;  // set if the machine has no snapshots: its error
  std::vector<Saved> waiting_;         // for the next snapshot
  std::vector<Saved> served_;          // for the snapshot in progress
  Duration retry_after_;
  TimerId retry_timer_;
  std::string why_stopped_;
  Lifetime lifetime_;
};

}  // namespace zraft::node
