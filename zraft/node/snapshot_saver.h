// SPDX-License-Identifier: Apache-2.0
//
// Decides when a MachineRunner takes a snapshot. The state is captured between two commands, and the Worker writes it
// while further commands are applied.
//
// A snapshot is due when the log has grown by SnapshotRules::bytes, and at every multiple of SnapshotRules::entries,
// shifted by an offset that depends on the group. All members of a group therefore write the same snapshots, and
// different groups write at different times. A LargeState can request a snapshot sooner, to free memory or disk space.
// After an error, the snapshot is retried after a pause. A machine that can sync its own storage does that instead, and
// writes a snapshot only on request. Thesis 5.1.1, 5.1.2.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/node/settings.h"
#include "zraft/node/shared_machine.h"

namespace zraft::node {

class SnapshotSaver {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void on_saved(const raft::SnapshotMeta& meta) = 0;  // a snapshot or a sync has made the state durable
    // A snapshot could not be written, which has no other effect. It is retried after `again`.
    virtual void on_snapshot_failed(const Error& why, Duration again) = 0;
    // Called when the state may have changed. No function of the state machine is running then, and this callback must
    // not start one.
    virtual void on_state_changed() {}
    // meta_at() returns the metadata for a snapshot that ends at `index`. log_bytes_between() returns the size of the
    // log between two indexes.
    [[nodiscard]] virtual raft::SnapshotMeta meta_at(raft::Index index) const = 0;
    [[nodiscard]] virtual std::size_t log_bytes_between(raft::Index first, raft::Index last) const = 0;
  };
  using Saved = MoveOnlyFunction<void(Result<raft::SnapshotMeta>)>;

  // `snapshot`: the last index of the newest snapshot. Requires: the machine and the owner outlive this object.
  SnapshotSaver(SharedMachine& machine, Owner& owner, SnapshotRules rules, raft::GroupId group, raft::Index snapshot);
  ~SnapshotSaver() { machine_.loop().cancel(retry_timer_); }
  SnapshotSaver(const SnapshotSaver&) = delete;
  SnapshotSaver& operator=(const SnapshotSaver&) = delete;
  SnapshotSaver(SnapshotSaver&&) = delete;
  SnapshotSaver& operator=(SnapshotSaver&&) = delete;

  // Writes a snapshot; more entries may be applied first. Calls `done` when the snapshot is durable or has failed. With
  // `tidies`, the snapshot frees as much disk space as possible (LargeState::tidy).
  // Errors: stopped, and those of the machine or the disk.
  void save_now(Saved done, bool tidies = false);
  // Writes a snapshot or syncs the state machine, so that the log can be dropped. More entries may be applied first.
  void shorten_log();
  // The group is idle. Writes a snapshot if the log is long, because this releases memory and shortens the next start.
  void on_idle();
  // Call when the log is full. No new entry can trigger a snapshot then, so this function writes one, unless the
  // SnapshotRules disable snapshots.
  void on_log_full();
  // Writes a new snapshot because the newest one was lost, even if nothing was applied since. Retries until it
  // succeeds. A state machine with its own storage (can_sync()) needs the snapshot only to send it to other members.
  // For such a machine, the retries end once replace() has not been called for a while.
  void replace();

  // What the LargeState has reported after the last batch of entries. All zero if the machine has no LargeState.
  [[nodiscard]] const SnapshotNeeds& needs() const { return needs_; }
  [[nodiscard]] bool can_sync() const { return can_sync_; }
  // The last index of the newest snapshot. For a state machine with its own storage (can_sync()), it is the newest
  // snapshot that this object has written.
  [[nodiscard]] raft::Index saved() const { return can_sync_ ? written_ : snapshot_; }
  // Why the last attempt to replace a lost snapshot has failed (see replace()); nullopt if it has not failed.
  [[nodiscard]] const std::optional<Error>& unreplaced() const { return unreplaced_; }
  [[nodiscard]] bool is_saving() const { return is_saving_; }
  // False once snapshot() has returned `unsupported`. Always true for a machine with its own storage (can_sync()).
  [[nodiscard]] bool has_snapshots() const { return !no_snapshots_; }
  // False while a failed snapshot waits for its retry, or if the machine does not support snapshots.
  [[nodiscard]] bool may_save() const { return !no_snapshots_ && retry_timer_ == TimerId{}; }
  // The memory that the state frees once all entries are in a snapshot. The memory of the log is not included.
  [[nodiscard]] std::uint64_t copied_bytes() const {
    return needs_.copied_bytes + (is_saving_ ? saved_needs_.copied_bytes : 0);
  }
  // True if writes arrive faster than snapshots save them: SnapshotNeeds::unsaved_percent has reached 100 during the
  // current snapshot. Always false during a snapshot that was requested or is a repair, because those take long.
  [[nodiscard]] bool is_outrun() const { return is_saving_routinely() && needs_.unsaved_percent >= 100; }
  // True if, at the current rate of writes, is_outrun() would become true before the current snapshot ends. Large
  // writes then pause briefly, which avoids a long pause later.
  [[nodiscard]] bool is_ahead_of_snapshot() const;

  // --- for the runner ---

  // Returns the first index from `first` to `last` at which a snapshot is due, or else `last`.
  [[nodiscard]] raft::Index end_of_batch(raft::Index first, raft::Index last) const;
  void refresh_needs();  // updates needs(). Requires: the machine is free
  void on_applied();     // call after each batch of entries
  void on_restored();
  // Counts a snapshot from another member as this member's own. The machine has already applied all entries in it.
  void adopt(const raft::SnapshotMeta& meta);
  [[nodiscard]] bool has_task() const { return must_take() || must_sync(); }
  void run_task() { must_take() ? take() : sync(); }  // requires: has_task(), and the machine is free
  void stop();  // fails the waiting callers; call it after the machine has stopped

 private:
  [[nodiscard]] bool has_rules() const { return rules_.entries > 0 || rules_.bytes > 0; }
  [[nodiscard]] std::uint64_t snapshot_work() const;
  [[nodiscard]] bool has_long_log(std::uint64_t log_bytes) const;
  [[nodiscard]] std::uint64_t entries_to_mark(raft::Index index) const;
  [[nodiscard]] bool is_due(raft::Index index) const;
  [[nodiscard]] bool wastes_disk() const;
  // False while a snapshot is being written or waits for its retry. A snapshot that becomes due meanwhile is skipped.
  [[nodiscard]] bool may_take() const { return !is_saving_ && retry_timer_ == TimerId{}; }
  // Before the first entry there is nothing to save.
  [[nodiscard]] bool must_take() const { return is_wanted_ && may_take() && machine_.applied() > raft::Index{}; }
  [[nodiscard]] bool must_sync() const { return is_sync_wanted_ && !is_saving_; }
  [[nodiscard]] bool is_saving_routinely() const { return is_saving_ && served_.empty() && !is_lost_; }
  void want_one();
  void take();
  void sync();
  void write(const raft::SnapshotMeta& meta, Result<SnapshotTask> task);
  void end_save(const raft::SnapshotMeta& meta, Result<> written);
  void retry(const Error& why);

  SharedMachine& machine_;
  Owner& owner_;
  const SnapshotRules rules_;
  const raft::GroupId group_;
  const bool can_sync_;
  SnapshotNeeds needs_;
  SnapshotNeeds saved_needs_;  // `needs_` at the time when the newest snapshot was taken or restored
  raft::Index snapshot_;  // the last index that a snapshot, or a sync of the machine's own storage, has made durable
  raft::Index written_;   // the last index of the newest snapshot that this object has written
  bool is_saving_ = false;
  Instant saving_since_;
  Duration saving_took_;    // the duration of the last snapshot that was neither requested nor a repair
  Instant unsaved_grew_;    // when SnapshotNeeds::unsaved_percent last rose
  bool is_wanted_ = false;  // write a snapshot as soon as possible
  bool tidies_ = false;     // call LargeState::tidy() before the next snapshot
  // True if the machine must sync its own storage as soon as possible, even while a failed snapshot waits for its
  // retry.
  bool is_sync_wanted_ = false;
  bool is_lost_ = false;   // the newest snapshot is lost: write another one, even at the same index
  Instant replace_asked_;  // when replace() was last called
  std::optional<Error> unreplaced_;
  std::optional<Error> no_snapshots_;  // the machine's error, if it does not support snapshots
  std::vector<Saved> waiting_;         // callers that wait for the next snapshot
  std::vector<Saved> served_;          // callers that wait for the snapshot in progress
  Duration retry_after_;
  TimerId retry_timer_;
};

}  // namespace zraft::node
