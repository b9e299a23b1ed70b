// SPDX-License-Identifier: Apache-2.0
//
// The implementation of machine_runner.h. pump_once() decides what the machine does next.
#include "zraft/node/machine_runner.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

namespace zraft::node {
namespace {

constexpr std::size_t batch_max = 1024;  // entries in one job, so that queries do not wait long
// The outcomes of a job wait for its end, and a small entry may have a large one.
constexpr std::size_t batch_outcome_bytes_max = std::size_t{4} << 20;
constexpr Duration restore_pause = Duration::milliseconds(100);  // before a snapshot is opened again

Result<> apply_one(Machine& machine, const raft::Record& record, void* context, Outcome& outcome) {
  // I41: the checksum was made when the entry was created. An entry that is corrupt by now is not applied.
  if (!record.is_intact()) {
    return fail(Code::corrupt, "entry " + std::to_string(record.index().value) +
                                   " is corrupt in memory: check the memory of this machine, then restart the node");
  }
  return vital(record.index(), [&] { return machine.apply_into(record, context, outcome); });
}

std::size_t bytes_of(const Outcome& outcome) {
  std::size_t bytes = outcome.long_changes ? batch_outcome_bytes_max : outcome.result.size();
  for (const Change& change : outcome.changes) bytes += sizeof change + change.key.size() + change.event.size();
  return bytes;
}

// Tells when the time of a batch is up. Reading the clock takes as long as a small entry, so while entries are quick,
// only some are timed.
class BatchClock {
 public:
  BatchClock(const Loop& loop, Instant begun, Duration length) : loop_(loop), read_(begun), end_(begun + length) {}

  [[nodiscard]] bool is_up_after(const raft::Record& record) {
    if (--untimed_ >= 0 && record.size() < raft::record_large) return false;
    const Instant now = loop_.now();
    untimed_ = now - std::exchange(read_, now) <= quick ? untimed_max : 0;
    return end_ < now;
  }

 private:
  static constexpr Duration quick = Duration::microseconds(20);
  static constexpr int untimed_max = 7;

  const Loop& loop_;
  Instant read_;
  const Instant end_;
  int untimed_ = 0;
};

}  // namespace

// Entries that are applied on the worker and reported on the loop. They keep their places in `queue_` until then.
struct MachineRunner::Batch {
  void apply_to(Machine& machine, BatchClock clock, bool is_on_worker);

  std::vector<raft::Record> records;
  std::vector<std::shared_ptr<void>> contexts;  // one for each record, or none
  std::vector<Outcome> outcomes;                // of the applied entries; fewer than `records` if the time was up
  std::optional<Error> failure;                 // of the entry after them
  bool is_next_long = false;                    // the entry after them must not run on the loop
};

void MachineRunner::Batch::apply_to(Machine& machine, BatchClock clock, bool is_on_worker) {
  std::size_t bytes = 0;
  for (const raft::Record& record : records) {
    is_next_long = !is_on_worker && machine.is_long(record);
    if (is_next_long) break;
    void* const context = contexts.empty() ? nullptr : contexts[outcomes.size()].get();
    if (Result<> applied = apply_one(machine, record, context, outcomes.emplace_back()); !applied) {
      failure = applied.error();
      outcomes.pop_back();
      break;
    }
    bytes += bytes_of(outcomes.back());
    if (bytes >= batch_outcome_bytes_max || clock.is_up_after(record)) break;
  }
  if (outcomes.empty()) return;
  // Nobody learns a result before its effect is in the state.
  const raft::Index last = records[outcomes.size() - 1].index();
  if (failure) {
    if (machine.can_sync()) outcomes.clear();
  } else if (Result<> committed = vital(last, [&] { return machine.commit(last); }); !committed) {
    failure = committed.error();
    outcomes.clear();
  }
}

MachineRunner::MachineRunner(Seams seams, Owner& owner, SnapshotRules rules, raft::GroupId group, raft::Index applied,
                             raft::Index snapshot)
    : owner_(owner), machine_(std::move(seams), *this, applied), saver_(machine_, owner, rules, group, snapshot) {}

// --- requests ---

void MachineRunner::feed(std::vector<raft::Record> records, bool may_wait) {
  if (has_stopped()) return;
  queue_.append(std::move(records));
  if (!may_wait && !queue_.empty()) pump();
}

void MachineRunner::attach(raft::Position position, std::shared_ptr<void> context) {
  contexts_.emplace_hint(contexts_.end(), position, std::move(context));
}

Result<> MachineRunner::admit(raft::EntryType type, BytesView data, BytesView command) const {
  return guarded([&] { return machine().admit(type, data, command); });
}

void MachineRunner::when_free(Task task) {
  if (has_stopped()) return;
  looks_.push_back(std::move(task));
  pump();
}

void MachineRunner::look_at_sessions(ClusterTime now, MoveOnlyFunction<void(Sessions)> then) {
  when_free([this, now, then = std::move(then)]() mutable {
    machine_.run<Sessions>(
        "sessions()", false, [now](Machine& machine) { return machine.sessions(now); }, std::move(then));
  });
}

void MachineRunner::install(const raft::SnapshotMeta& meta) {
  if (has_stopped()) return;
  if (!to_install_ || to_install_->last.index < meta.last.index) to_install_ = meta;
  pump();
}

void MachineRunner::stop(const std::string& why) {
  if (has_stopped()) return;
  machine_.stop(why);
  queue_.clear();
  contexts_.clear();
  looks_.clear();
  to_install_.reset();
  queries_.stop();
  saver_.stop();
}

// --- the next task ---

void MachineRunner::pump() {
  if (is_resting_) return;
  const auto life = machine_.watch();
  const auto has_more = [this] {
    return to_install_ || !looks_.empty() || queries_.has_short() || !queue_.empty() || saver_.has_task() ||
           queries_.has_long();
  };
  const Instant end = machine_.loop().now() + batch_time_on_loop;
  while (!life.is_over() && machine_.is_free() && has_more()) {
    if (end < machine_.loop().now()) return rest();
    pump_once();
  }
  if (life.is_over() || !has_large_state()) return;
  for (const std::string& part : machine_.large_state()->take_corrected_parts()) machine_.snapshots().doubt_part(part);
  if (Task chore = machine_.large_state()->take_chore()) machine_.worker().run(std::move(chore), [] {});
}

// Lets the loop read its sockets and run its timers first. A posted task could still run before them.
void MachineRunner::rest() {
  is_resting_ = true;
  machine_.loop().wake_at(machine_.loop().now(), [this, life = machine_.watch()] {
    if (life.is_over()) return;
    is_resting_ = false;
    pump();
  });
}

// A snapshot that is due comes before the next command, because it must end at this index. Queries and commands take
// turns, so that neither delays the other.
void MachineRunner::pump_once() {
  if (to_install_) return restore();
  if (saver_.has_task()) return saver_.run_task();
  if (!looks_.empty()) {
    Task first = std::move(looks_.front());
    looks_.pop_front();
    return first();
  }
  const bool is_turn_of_queue = (!queries_.has_short() && !queries_.has_long()) || (answered_last_ && !queue_.empty());
  answered_last_ = !is_turn_of_queue;
  if (is_turn_of_queue) return apply_batch();
  if (queries_.has_long()) return queries_.answer_long();
  owner_.on_answering(next(applied()));
  queries_.answer_short();
}

// --- applying ---

// Applies the next entries, up to the first index where a snapshot is due.
void MachineRunner::apply_batch() {
  while (!queue_.empty() && queue_.front().index() <= applied()) queue_.pop_front();
  if (queue_.empty()) return;
  const raft::Index from = queue_.front().index();
  const std::size_t count = saver_.end_of_batch(from, from + (std::min(queue_.size(), batch_max) - 1)) - from + 1;
  Batch batch;
  const auto first = std::make_move_iterator(queue_.begin());
  batch.records.assign(first, first + static_cast<std::ptrdiff_t>(count));
  batch.outcomes.reserve(count);
  for (std::size_t at = 0; at < count && !contexts_.empty(); ++at) {
    const auto found = contexts_.find(batch.records[at].position());
    batch.contexts.push_back(found == contexts_.end() ? nullptr : found->second);
  }
  last_batch_.begun = machine_.loop().now();
  const BatchClock clock(machine_.loop(), last_batch_.begun,
                         machine_.may_block() ? batch_time_on_worker : batch_time_on_loop);
  const bool is_on_worker = machine_.may_block() || std::exchange(is_next_long_, false);
  machine_.run<Batch>(
      saver_.can_sync() ? "apply() or commit()" : "apply()", is_on_worker,
      [batch = std::move(batch), clock, is_on_worker](Machine& machine) mutable {
        batch.apply_to(machine, clock, is_on_worker);
        return std::move(batch);
      },
      [this](Batch done) { end_batch(std::move(done)); });
}

void MachineRunner::end_batch(Batch batch) {
  last_batch_.ended = machine_.loop().now();
  is_next_long_ = batch.is_next_long;
  if (!batch.failure) {
    saver_.look_at_state();
    owner_.on_answering(next(applied()));
  }
  for (std::size_t at = batch.outcomes.size(); at < batch.records.size(); ++at) {
    queue_[at] = std::move(batch.records[at]);
  }
  queue_.pop_front(batch.outcomes.size());
  if (!batch.outcomes.empty()) forget_contexts(batch.records[batch.outcomes.size() - 1].position());
  const auto life = machine_.watch();
  for (std::size_t at = 0; at < batch.outcomes.size(); ++at) {
    machine_.set_applied(batch.records[at].index());
    owner_.on_applied(batch.records[at], batch.outcomes[at]);
    if (life.is_over() || has_stopped()) return;
  }
  if (!batch.outcomes.empty()) owner_.on_applied_to(applied());
  if (life.is_over() || has_stopped()) return;
  if (batch.failure) return machine_.break_down(*batch.failure);
  if (machine_.is_sound()) saver_.on_applied();
}

// No entry of an earlier term follows one of a later term.
void MachineRunner::forget_contexts(raft::Position applied) {
  contexts_.erase(contexts_.begin(), contexts_.upper_bound(applied));
}

// Entries that arrive meanwhile remain in the queue. Those that the snapshot covers are skipped afterwards (P65).
void MachineRunner::restore() {
  const raft::SnapshotMeta meta = *to_install_;
  // P60: the machine has applied as much in the meantime.
  if (meta.last.index <= applied()) {
    to_install_.reset();
    return saver_.adopt(meta);
  }
  machine_.hold();
  auto is_begun = std::make_shared<bool>(false);
  auto use = [machine = machine_.machine(), is_begun, index = meta.last.index](SnapshotReader& reader) {
    *is_begun = true;
    if (LargeState* const state = machine->large_state()) state->discard();
    return restore_machine(*machine, reader, index);
  };
  auto done = [this, meta, is_begun, life = machine_.watch()](Result<> restored) {
    if (life.is_over() || has_stopped()) return;
    // The host is out of file descriptors, and the machine is unchanged.
    if (!restored && restored.error().code == Code::busy && !*is_begun) {
      machine_.loop().wake_at(machine_.loop().now() + restore_pause, [this, life] {
        if (!life.is_over() && !has_stopped()) restore();
      });
      return;
    }
    if (!restored) {
      const std::string which = "the snapshot up to index " + std::to_string(meta.last.index.value);
      return machine_.break_down({restored.error().code, "cannot install " + which + ": " + restored.error().text});
    }
    if (to_install_->last.index <= meta.last.index) to_install_.reset();
    machine_.set_applied(meta.last.index);
    machine_.release();
    forget_contexts(meta.last);
    saver_.on_restored();
    owner_.on_restored(meta);
    if (!life.is_over()) pump();
  };
  machine_.snapshots().read(meta.last, std::move(use), std::move(done));
}

}  // namespace zraft::node
