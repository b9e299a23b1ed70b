// SPDX-License-Identifier: Apache-2.0
//
// The implementation of machine_runner.h. pump_once() decides what the machine does next.
#include "zraft/node/machine_runner.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>

namespace zraft::node {
namespace {

// A job ends with the record that reaches so many entries, so that queries do not wait long.
constexpr std::size_t batch_max = 1024;
constexpr Duration restore_pause = Duration::milliseconds(100);  // before a snapshot is opened again

Result<> apply_record(Machine& machine, const raft::Record& record, void* context, Outcomes& outcomes) {
  // I41: the checksum was made when the entry was created. An entry that is corrupt by now is not applied.
  if (!record.is_intact()) {
    return fail(Code::corrupt, "entry " + std::to_string(outcomes.next().value) +
                                   " is corrupt in memory: check the memory of this machine, then restart the node");
  }
  return call_or_stop(outcomes.next(), [&] {
    return record.count() == 1 ? machine.apply_entry(record, context, outcomes) : machine.apply_batch(record, outcomes);
  });
}

}  // namespace

// Entries that are applied on the worker and reported on the loop. They keep their places in `queue_` until then.
struct MachineRunner::Job {
  void apply_to(Machine& machine);

  Outcomes outcomes;
  std::vector<raft::Record> records = {};
  std::vector<std::shared_ptr<void>> contexts = {};  // one for each record, or none
  std::optional<Error> failure = {};                 // of the entry after the applied ones
};

void MachineRunner::Job::apply_to(Machine& machine) {
  for (std::size_t at = 0; !outcomes.is_complete() && !failure; ++at) {
    void* const context = contexts.empty() ? nullptr : contexts[at].get();
    if (Result<> applied = apply_record(machine, records[at], context, outcomes); !applied) failure = applied.error();
  }
  if (outcomes.results.empty()) return;
  // Nobody learns a result before its effect is in the state.
  const raft::Index last = outcomes.next() - 1;
  if (failure) {
    if (machine.can_sync()) outcomes.results.clear();
  } else if (Result<> committed = call_or_stop(last, [&] { return machine.commit(last); }); !committed) {
    failure = committed.error();
    outcomes.results.clear();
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

std::size_t MachineRunner::count_admitted(raft::EntryType type, const raft::Batch& batch) const {
  std::size_t count = 0;
  static_cast<void>(guarded([&]() -> Result<> {
    machine().admit_batch(type, batch, count);
    return {};
  }));
  return count;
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
  for (std::optional<Instant> end; !life.is_over() && machine_.is_free() && has_more();) {
    const Instant now = machine_.loop().now();
    if (end && *end < now) return rest();
    if (!end) end = now + batch_time_on_loop;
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
  while (!queue_.empty() && queue_.front().last().index <= applied()) queue_.pop_front();
  if (queue_.empty()) return;
  const raft::Index from = std::max(queue_.front().index(), next(applied()));
  const raft::Index enough = std::min(queue_.back().last().index, from + (batch_max - 1));
  const raft::Index last = saver_.end_of_batch(from, find_entry(queue_, enough)->last().index);
  last_batch_.begun = machine_.loop().now();
  const bool is_on_worker = machine_.may_block() || std::exchange(is_next_long_, false);
  const Outcomes::Limits limits{.first = from,
                                .last = last,
                                .begun = last_batch_.begun,
                                .time = machine_.may_block() ? batch_time_on_worker : batch_time_on_loop,
                                .is_on_loop = !is_on_worker};
  auto job = std::make_unique<Job>(Outcomes(machine_.loop(), limits));  // it is passed on many times
  const auto end = std::next(find_entry(queue_, last));
  job->records.assign(std::make_move_iterator(queue_.begin()), std::make_move_iterator(end));
  for (std::size_t at = 0; at < job->records.size() && !contexts_.empty(); ++at) {
    const auto found = contexts_.find(job->records[at].position());
    job->contexts.push_back(found == contexts_.end() ? nullptr : found->second);
  }
  machine_.run<std::unique_ptr<Job>>(
      saver_.can_sync() ? "apply() or commit()" : "apply()", is_on_worker,
      [job = std::move(job)](Machine& machine) mutable {
        job->apply_to(machine);
        return std::move(job);
      },
      [this](std::unique_ptr<Job> done) { end_batch(std::move(*done)); });
}

void MachineRunner::end_batch(Job job) {
  last_batch_.ended = machine_.loop().now();
  is_next_long_ = job.outcomes.is_next_long();
  if (!job.failure) {
    saver_.refresh_needs();
    owner_.on_answering(next(applied()));
  }
  std::span<Settled> results = job.outcomes.results;
  std::span<Effects> effects = job.outcomes.effects;
  raft::Index first = std::max(job.records.front().index(), next(applied()));
  const auto unfinished = find_entry(job.records, first + results.size());
  const auto finished = unfinished - job.records.begin();
  std::copy(unfinished, job.records.end(), queue_.begin() + finished);
  queue_.pop_front(static_cast<std::size_t>(finished));
  const auto life = machine_.watch();
  for (auto record = job.records.begin(); !results.empty(); ++record) {
    const std::size_t count = std::min<std::size_t>(results.size(), record->last().index - first + 1);
    const auto later = std::ranges::lower_bound(effects, first + count, {}, &Effects::index);
    const AppliedEntries entries{*record, first, results.first(count), {effects.begin(), later}};
    results = results.subspan(count);
    effects = {later, effects.end()};
    first = first + count;
    machine_.set_applied(entries.last());
    if (!contexts_.empty()) forget_contexts({record->term(), applied()});
    owner_.on_applied(entries);
    if (life.is_over() || has_stopped()) return;
  }
  if (!job.outcomes.results.empty()) owner_.on_applied_to(applied());
  if (life.is_over() || has_stopped()) return;
  if (job.failure) return machine_.break_down(*job.failure);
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
