// SPDX-License-Identifier: Apache-2.0
//
// Drives the state machine of one member: applies committed entries in order, in batches, and restores the machine from
// snapshots of other members. In between, it gives turns to the queries (query_runner.h) and to the snapshots
// (snapshot_saver.h). Exceptions of user code are handled only in these three (W-29).
//
//   committed --> [queue] --> apply --> applied
//   snapshot of another member: the current task ends, the machine is restored, the queue continues after the snapshot
//
// Everything runs on the loop.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/queue.h"
#include "zraft/node/query_runner.h"
#include "zraft/node/shared_machine.h"
#include "zraft/node/snapshot_saver.h"
#include "zraft/raft/record.h"

namespace zraft::node {

class MachineRunner final : private SharedMachine::Scheduler {
 public:
  using Seams = SharedMachine::Seams;
  // Receives the results. Its functions may be called within feed() and other functions of the runner and its parts.
  class Owner : public SnapshotSaver::Owner {
   public:
    virtual void on_applied(const AppliedEntries& entries) = 0;  // in order
    virtual void on_applied_to(raft::Index index) = 0;           // at the end of each job
    virtual void on_restored(const raft::SnapshotMeta& meta) = 0;
    // The machine cannot continue: an entry was corrupt in memory, or the machine has failed or thrown an exception.
    virtual void on_broken(const Error& why) = 0;
    // The entries from `first` on, or some queries, are about to be answered. Like on_state_changed().
    virtual void on_answering(raft::Index /*first*/) {}
  };

  // `applied` is the last entry that the machine contains, `snapshot` the end of the newest snapshot. Requires: `owner`
  // outlives this object.
  MachineRunner(Seams seams, Owner& owner, SnapshotRules rules, raft::GroupId group, raft::Index applied,
                raft::Index snapshot);

  [[nodiscard]] QueryRunner& queries() { return queries_; }
  [[nodiscard]] const QueryRunner& queries() const { return queries_; }
  [[nodiscard]] SnapshotSaver& saver() { return saver_; }
  [[nodiscard]] const SnapshotSaver& saver() const { return saver_; }
  // Only for its functions that are thread-safe.
  [[nodiscard]] const Machine& machine() const { return *machine_.machine(); }
  [[nodiscard]] bool has_large_state() const { return machine_.large_state() != nullptr; }

  // Adds committed entries, which follow each other. Entries that the machine contains already are skipped. With
  // `may_wait`, they remain in the queue until a call without it, or until the machine is needed for another task.
  void feed(std::vector<raft::Record> records, bool may_wait = false);
  // If the entry at this position is applied, it gets this Command::context.
  void attach(raft::Position position, std::shared_ptr<void> context);
  // Checks an entry before it is proposed. Errors: those of the machine.
  [[nodiscard]] Result<> admit(raft::EntryType type, BytesView data, BytesView command) const;
  [[nodiscard]] std::size_t count_admitted(raft::EntryType type, const raft::Batch& batch) const;
  // Runs `task` on the loop while no function of the machine runs: now or after more entries, possibly before this
  // function returns. Drops it if the runner stops first.
  void when_free(Task task);
  // Passes the sessions to `then` in the same way.
  void look_at_sessions(ClusterTime now, MoveOnlyFunction<void(Sessions)> then);
  // A snapshot of another member is durable here. Restores the machine from it, unless the machine has applied as much.
  void install(const raft::SnapshotMeta& meta);
  // Stops for good. Everyone who waits for an answer gets the error `stopped` with this reason.
  void stop(const std::string& why);

  [[nodiscard]] raft::Index applied() const { return machine_.applied(); }
  // When the machine applied the last batch of entries.
  struct Span {
    Instant begun;
    Instant ended;
  };
  [[nodiscard]] const Span& last_batch() const { return last_batch_; }
  [[nodiscard]] const std::optional<SharedMachine::Call>& call() const { return machine_.call(); }
  [[nodiscard]] bool is_installing() const { return to_install_.has_value(); }
  [[nodiscard]] bool has_stopped() const { return machine_.has_stopped(); }

 private:
  struct Job;

  void pump() override;
  void on_broken(const Error& why) override { owner_.on_broken(why); }
  void rest();
  void pump_once();
  void apply_batch();
  void end_batch(Job job);
  void forget_contexts(raft::Position applied);
  void restore();

  Owner& owner_;
  SharedMachine machine_;
  QueryRunner queries_{machine_};
  SnapshotSaver saver_;
  Queue<raft::Record> queue_;
  std::map<raft::Position, std::shared_ptr<void>> contexts_;
  bool is_next_long_ = false;  // the entry after applied()
  Span last_batch_;
  Queue<Task> looks_;  // see when_free()
  std::optional<raft::SnapshotMeta> to_install_;
  bool answered_last_ = false;  // the next turn processes `queue_`
  bool is_resting_ = false;     // the time on the loop is up; a timer continues
};

}  // namespace zraft::node
