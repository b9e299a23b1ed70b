// SPDX-License-Identifier: Apache-2.0
//
// See snapshot_saver.h.
#include "zraft/node/snapshot_saver.h"

#include <algorithm>
#include <utility>

namespace zraft::node {
namespace {

constexpr std::uint64_t small_snapshot = std::uint64_t{16} << 20;
constexpr std::uint64_t long_log = small_snapshot;
constexpr std::uint64_t small_waste = std::uint64_t{4} << 20;  // less wasted disk space is not worth a snapshot
constexpr std::uint64_t unpaced_percent = 15;
constexpr Duration paced_time_max = Duration::seconds(4);
// Another member that needs a snapshot repeats its request within this time. If no request arrives for so long, no
// member is assumed to need the snapshot any more.
constexpr Duration asker_gone_after = Duration::seconds(10);
constexpr Duration pause_for_snapshot_max = Duration::milliseconds(250);

}  // namespace

SnapshotSaver::SnapshotSaver(SharedMachine& machine, Owner& owner, SnapshotRules rules, raft::GroupId group,
                             raft::Index snapshot)
    : machine_(machine),
      owner_(owner),
      rules_(rules),
      group_(group),
      can_sync_(machine.machine()->can_sync()),
      needs_(machine.large_state() == nullptr ? SnapshotNeeds() : machine.large_state()->needs()),
      saved_needs_(needs_),
      snapshot_(snapshot),
      retry_after_(rules.retry_min) {}

// --- requests ---

void SnapshotSaver::save_now(Saved done, bool tidies) {
  if (machine_.has_stopped()) {
    return machine_.loop().post([done = std::move(done), why = machine_.why_stopped()]() mutable { done(why); });
  }
  waiting_.push_back(std::move(done));
  tidies_ |= tidies && machine_.large_state() != nullptr;
  want_one();
}

void SnapshotSaver::shorten_log() {
  if (!can_sync_) return save_now([](const Result<raft::SnapshotMeta>&) {});
  is_sync_wanted_ = true;
  machine_.pump_later();
}

void SnapshotSaver::replace() {
  replace_asked_ = machine_.loop().now();
  if (!std::exchange(is_lost_, true) || !can_sync_) want_one();
}

void SnapshotSaver::want_one() {
  is_wanted_ = true;
  machine_.loop().cancel(std::exchange(retry_timer_, {}));
  machine_.pump_later();
}

void SnapshotSaver::stop() {
  machine_.loop().cancel(std::exchange(retry_timer_, {}));
  for (auto* all : {&served_, &waiting_}) {
    for (Saved& saved : std::exchange(*all, {})) saved(machine_.why_stopped());
  }
}

// --- notifications from the MachineRunner ---

void SnapshotSaver::refresh_needs() {
  if (machine_.large_state() == nullptr) return;
  const std::uint64_t unsaved_before = needs_.unsaved_percent;
  needs_ = machine_.large_state()->needs();
  if (needs_.unsaved_percent > unsaved_before) unsaved_grew_ = machine_.loop().now();
  owner_.on_state_changed();
}

void SnapshotSaver::on_applied() { is_wanted_ |= may_take() && (is_due(machine_.applied()) || wastes_disk()); }

void SnapshotSaver::on_restored() {
  snapshot_ = machine_.applied();
  is_lost_ = false;
  unreplaced_.reset();
  refresh_needs();
  saved_needs_ = needs_;
}

void SnapshotSaver::adopt(const raft::SnapshotMeta& meta) {
  snapshot_ = std::max(snapshot_, meta.last.index);
  owner_.on_saved(meta);
}

// --- when a snapshot is due ---

raft::Index SnapshotSaver::end_of_batch(raft::Index first, raft::Index last) const {
  if (!may_take() || no_snapshots_ || last <= snapshot_) return last;
  if (last - first < entries_to_mark(first) && !has_long_log(owner_.log_bytes_between(snapshot_, last))) return last;
  while (first < last && !is_due(first)) first = next(first);
  return first;
}

std::uint64_t SnapshotSaver::snapshot_work() const {
  if (can_sync_) return 0;
  return saved_needs_.snapshot_work ? *saved_needs_.snapshot_work : machine_.snapshots().newest_bytes();
}

bool SnapshotSaver::has_long_log(std::uint64_t log_bytes) const {
  const std::uint64_t due_after = std::min(rules_.bytes, needs_.snapshot_after.value_or(UINT64_MAX));
  return rules_.bytes > 0 && log_bytes + needs_.unlogged_bytes >= due_after;
}

// Returns the number of entries from `index` to the next index at which a snapshot is considered. Those indexes are
// SnapshotRules::entries apart, and are the same for all members of the group.
std::uint64_t SnapshotSaver::entries_to_mark(raft::Index index) const {
  const std::uint64_t entries = rules_.entries;
  return entries == 0 ? UINT64_MAX : (entries - (index.value + group_.value % entries) % entries) % entries;
}

bool SnapshotSaver::is_due(raft::Index index) const {
  if (no_snapshots_ || index <= snapshot_) return false;
  const std::uint64_t log_bytes = owner_.log_bytes_between(snapshot_, index);
  if (has_long_log(log_bytes)) return true;
  if (entries_to_mark(index) != 0) return false;
  // The cost of a snapshot grows with the state. A larger state waits for a longer log, so snapshots do not dominate.
  const std::uint64_t state_bytes = snapshot_work();
  return state_bytes <= small_snapshot || state_bytes <= log_bytes * 2;
}

// True if a new snapshot would free disk space. The newest snapshot counts as wasteful only if it is more than 1.5
// times as large as the state, and the state has shrunk since that snapshot. Without the second condition, a state that
// underestimates its size would cause one snapshot after another.
bool SnapshotSaver::wastes_disk() const {
  if (needs_.has_waste) return machine_.applied() > snapshot_;
  if (!needs_.stored_bytes || !has_rules()) return false;
  const std::uint64_t needed = *needs_.stored_bytes + small_waste;
  return needed <= saved_needs_.stored_bytes.value_or(0) &&
         needed + *needs_.stored_bytes / 2 <= machine_.snapshots().newest_bytes();
}

// In an idle group a snapshot delays no writes, so the log need not be as long as is_due() requires.
void SnapshotSaver::on_idle() {
  const std::uint64_t log_bytes = owner_.log_bytes_between(snapshot_, machine_.applied());
  const bool is_long = long_log <= log_bytes && snapshot_work() <= log_bytes * 8;
  is_wanted_ |= has_rules() && is_long && !no_snapshots_ && may_take();
  machine_.pump();
}

void SnapshotSaver::on_log_full() {
  if (!has_rules() || no_snapshots_ || !may_take()) return;
  is_wanted_ = true;
  machine_.pump_later();
}

// SnapshotNeeds::unsaved_percent measures the new values that pile up in memory while a snapshot is being written.
// Returns true if that percentage is ahead of schedule. On schedule, it rises steadily from `unpaced_percent` to 100 in
// nearly twice the time that the last snapshot took.
bool SnapshotSaver::is_ahead_of_snapshot() const {
  if (!is_saving_routinely() || needs_.unsaved_percent <= unpaced_percent || is_outrun()) return false;
  const auto percent = static_cast<std::int64_t>(needs_.unsaved_percent - unpaced_percent);
  const Instant due = saving_since_ + std::min(saving_took_, paced_time_max) * 2 * percent / 100;
  return machine_.loop().now() < std::min(due, unsaved_grew_ + pause_for_snapshot_max);
}

// --- taking a snapshot ---

void SnapshotSaver::take() {
  is_wanted_ = false;
  const bool tidies = std::exchange(tidies_, false);
  std::vector<Saved> waiting = std::exchange(waiting_, {});
  if (no_snapshots_) {
    for (Saved& saved : waiting) saved(std::unexpected(*no_snapshots_));
    return;
  }
  if (can_sync_ && waiting.empty() && !is_lost_) return sync();
  const raft::SnapshotMeta meta = owner_.meta_at(machine_.applied());
  if (machine_.applied() <= saved() && !is_lost_) {
    for (Saved& saved : waiting) saved(meta);
    return;
  }
  is_saving_ = true;
  saving_since_ = machine_.loop().now();
  needs_.unsaved_percent = 0;
  needs_.unlogged_bytes = 0;
  saved_needs_ = needs_;
  needs_.copied_bytes = 0;
  served_ = std::move(waiting);
  machine_.run<Result<SnapshotTask>>(
      "snapshot()", needs_.is_slow_to_copy || tidies,
      [tidies](Machine& machine) {
        if (tidies) machine.large_state()->tidy();
        return guarded([&] { return machine.snapshot(); });
      },
      [this, meta](Result<SnapshotTask> task) { write(meta, std::move(task)); });
}

// Makes a state machine with its own storage sync that storage, instead of writing a snapshot. The log can then be
// compacted as after a snapshot.
void SnapshotSaver::sync() {
  is_sync_wanted_ = false;
  if (machine_.applied() <= snapshot_) return;
  const raft::SnapshotMeta meta = owner_.meta_at(machine_.applied());
  machine_.run<Result<>>(
      "sync()", true,
      [index = machine_.applied()](Machine& machine) { return call_or_stop(index, [&] { return machine.sync(); }); },
      [this, meta](const Result<>& synced) {
        if (!synced) return machine_.break_down(synced.error());
        snapshot_ = meta.last.index;
        machine_.snapshots().supersede(snapshot_);
        owner_.on_saved(meta);
      });
}

void SnapshotSaver::write(const raft::SnapshotMeta& meta, Result<SnapshotTask> task) {
  if (!task) {
    if (task.error().code == Code::unsupported && !can_sync_) no_snapshots_ = task.error();
    return end_save(meta, fail(task));
  }
  // The lambda keeps the state machine alive, because `task` may use the machine's data.
  auto careful = [machine = machine_.machine(), task = std::move(*task)](SnapshotWriter& writer) mutable {
    return guarded([&] { return task(writer); });
  };
  machine_.snapshots().save(meta, std::move(careful), [this, meta, life = machine_.watch()](Result<> written) {
    if (!life.is_over()) end_save(meta, std::move(written));
  });
}

void SnapshotSaver::end_save(const raft::SnapshotMeta& meta, Result<> written) {
  if (is_saving_routinely()) saving_took_ = machine_.loop().now() - saving_since_;
  is_saving_ = false;
  if (machine_.has_stopped() || !machine_.is_sound()) return;
  const auto life = machine_.watch();
  std::vector<Saved> served = std::exchange(served_, {});
  if (written) {
    retry_after_ = rules_.retry_min;
    is_lost_ = false;
    unreplaced_.reset();
    written_ = meta.last.index;
    snapshot_ = std::max(snapshot_, meta.last.index);
    if (machine_.is_free()) refresh_needs();
    is_wanted_ |= wastes_disk();
    owner_.on_saved(meta);
  } else if (!no_snapshots_) {
    retry(written.error());
  } else if (served.empty()) {
    owner_.on_snapshot_failed(*no_snapshots_, {});
  }
  for (Saved& saved : served) saved(written ? Result<raft::SnapshotMeta>(meta) : fail(written));
  if (!life.is_over()) machine_.pump();
}

// Schedules the retry of a failed snapshot. The retry starts at once if a caller of save_now() is waiting for the next
// snapshot. That caller gets the error if the retry fails too.
void SnapshotSaver::retry(const Error& why) {
  const Duration again = waiting_.empty() ? retry_after_ : Duration{};
  retry_after_ = std::min(retry_after_ * 2, rules_.retry_max);
  is_wanted_ = true;
  is_sync_wanted_ = can_sync_;
  if (is_lost_) unreplaced_ = why;
  retry_timer_ = machine_.loop().wake_at(machine_.loop().now() + again, [this] {
    retry_timer_ = {};
    if (can_sync_ && replace_asked_ + asker_gone_after <= machine_.loop().now()) {
      is_lost_ = false;
      unreplaced_.reset();
    }
    machine_.pump();
  });
  owner_.on_snapshot_failed(why, again);
}

}  // namespace zraft::node
