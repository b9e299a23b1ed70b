// SPDX-License-Identifier: Apache-2.0
//
// The implementation of machine_runner.h. pump_once() decides what the machine does next.
#include "zraft/node/machine_runner.h"

#include <algorithm>
#include <memory>
#include <string>

#include "zraft/base/check.h"
#include "zraft/node/guarded.h"

namespace zraft::node {
namespace {

// Maximum number of entries or queries in one job, so that neither waits long for the other.
constexpr std::size_t batch_max = 1024;
// Maximum duration of a job, apart from its last entry. The loop also sends heartbeats and votes, which must not wait
// for many large commands. On the worker, only queries and a stop wait.
constexpr Duration batch_time_on_loop = Duration::milliseconds(2);
constexpr Duration batch_time_on_worker = Duration::milliseconds(50);
// The outcomes of a job wait for its end, and a small entry may have a large one.
constexpr std::size_t batch_outcome_bytes_max = std::size_t{4} << 20;
constexpr std::uint64_t small_snapshot = std::uint64_t{16} << 20;
constexpr std::uint64_t long_log = small_snapshot;
constexpr std::size_t questions_max = 64;  // smaller, because answers may be large
// Limits for the values of queries. A query that needs more is a long one. So is one that keeps missing values because
// the state changes.
constexpr std::size_t fetches_max = 2;
constexpr std::uint64_t fetch_bytes_max = std::uint64_t{4} << 20;
constexpr std::uint8_t trials_max = 3;
constexpr std::uint64_t small_waste = std::uint64_t{4} << 20;  // on the disk
constexpr std::uint64_t unpaced_percent = 15;
constexpr Duration paced_time_max = Duration::seconds(4);
constexpr Duration pause_for_snapshot_max = Duration::milliseconds(250);
constexpr Duration restore_pause = Duration::milliseconds(100);  // before a snapshot is opened again

std::unexpected<Error> fail_at(raft::Index index, const Error& error, bool has_returned) {
  const std::string why = "at index " + std::to_string(index.value) + " " + error.text;
  return has_returned ? fail(error.code, why) : fail(Code::stopped, why + "; fix it, then restart the node");
}

// Calls a function after whose error or exception the machine cannot continue.
template <class Call>
auto vital(raft::Index index, Call call) -> decltype(call()) {
  bool has_returned = false;
  auto result = guarded([&] {
    auto returned = call();
    has_returned = true;
    return returned;
  });
  if (!result) result = fail_at(index, result.error(), has_returned);
  return result;
}

Result<> apply_one(Machine& machine, const raft::Record& record, Outcome& outcome) {
  // I41: the checksum was made when the entry was created. An entry that is corrupt by now is not applied.
  if (!record.is_intact()) {
    return fail(Code::corrupt, "entry " + std::to_string(record.index().value) +
                                   " is corrupt in memory: check the memory of this machine, then restart the node");
  }
  return vital(record.index(), [&] { return machine.apply_into(record, outcome); });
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

bool is_unwanted(Instant deadline, const Abandoned& is_abandoned, Instant now) {
  return deadline <= now || (is_abandoned != nullptr && *is_abandoned);
}

std::unexpected<Error> waited_too_long() {
  return fail(Code::timeout, "the query waited too long for other ones: try again");
}

}  // namespace

// Entries that are applied on the worker and reported on the loop. They keep their places in `queue_` until then.
struct MachineRunner::Batch {
  std::vector<raft::Record> records;
  std::vector<Outcome> outcomes;  // of the applied entries; fewer than `records` if the time was up
  std::optional<Error> failure;   // of the entry after them
  bool is_next_long = false;      // the entry after them must not run on the loop
};

// Queries that are answered on the worker.
struct MachineRunner::Asked {
  std::vector<Question> questions;       // without their callbacks
  std::vector<Result<Queried>> results;  // fewer than `questions` if the time was up
};

MachineRunner::MachineRunner(Seams seams, Owner& owner, SnapshotRules rules, raft::GroupId group, raft::Index applied,
                             raft::Index snapshot)
    : seams_(std::move(seams)),
      owner_(owner),
      rules_(rules),
      group_(group),
      may_block_(seams_.machine->may_block()),
      can_sync_(seams_.machine->can_sync()),
      large_state_(seams_.machine->large_state()),
      applied_(applied),
      snapshot_(snapshot),
      retry_after_(rules.retry_min) {
  read_usage();
  saved_usage_ = usage_;
}

MachineRunner::~MachineRunner() { seams_.loop.cancel(retry_timer_); }

// --- requests ---

void MachineRunner::feed(std::vector<raft::Record> records, bool may_wait) {
  if (state_ == State::stopped) return;
  queue_.append(std::move(records));
  if (!may_wait && !queue_.empty()) pump();
}

void MachineRunner::ask(Bytes query, Answer answer, Instant deadline, Abandoned is_abandoned) {
  if (state_ == State::stopped) return answer(fail(Code::stopped, why_stopped_), applied_);
  questions_.push_back({.query = std::move(query),
                        .answer = std::move(answer),
                        .deadline = deadline,
                        .is_abandoned = std::move(is_abandoned)});
  pump();
}

Result<> MachineRunner::admit(raft::EntryType type, BytesView data, BytesView command) const {
  return guarded([&] { return seams_.machine->admit(type, data, command); });
}

void MachineRunner::look_at_sessions(ClusterTime now, MoveOnlyFunction<void(Sessions)> then) {
  if (state_ == State::stopped) return;
  looks_.emplace_back([this, now, then = std::move(then)]() mutable {
    on_machine<Sessions>("sessions()", false, [now](Machine& machine) { return machine.sessions(now); },
                         std::move(then));
  });
  pump();
}

void MachineRunner::look_at_leases(ClusterTime now, ClusterTime since,
                                   MoveOnlyFunction<void(std::vector<Bytes>)> then) {
  if (state_ == State::stopped) return;
  looks_.emplace_back([this, now, since, then = std::move(then)]() mutable {
    on_machine<std::vector<Bytes>>(
        "ends_of_leases()", false,
        [now, since](Machine& machine) { return machine.large_state()->ends_of_leases(now, since); },
        [this, then = std::move(then)](std::vector<Bytes> ends) mutable {
          read_usage();
          then(std::move(ends));
        });
  });
  pump();
}

void MachineRunner::install(const raft::SnapshotMeta& meta) {
  if (state_ == State::stopped) return;
  if (!to_install_ || to_install_->last.index < meta.last.index) to_install_ = meta;
  pump();
}

void MachineRunner::save_now(Saved done, bool tidies) {
  if (state_ == State::stopped) {
    return seams_.loop.post([done = std::move(done), why = why_stopped_]() mutable { done(fail(Code::stopped, why)); });
  }
  waiting_.push_back(std::move(done));
  tidies_ |= tidies && large_state_ != nullptr;
  want_one();
}

void MachineRunner::shorten_log() {
  if (!can_sync_) return save_now([](const Result<raft::SnapshotMeta>&) {});
  is_sync_wanted_ = true;
  pump_later();
}

void MachineRunner::replace() {
  is_lost_ = true;
  want_one();
}

void MachineRunner::want_one() {
  is_wanted_ = true;
  seams_.loop.cancel(std::exchange(retry_timer_, {}));
  pump_later();
}

void MachineRunner::pump_later() {
  seams_.loop.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) pump();
  });
}

void MachineRunner::stop(const std::string& why) {
  if (std::exchange(state_, State::stopped) == State::stopped) return;
  why_stopped_ = why;
  seams_.loop.cancel(std::exchange(retry_timer_, {}));
  queue_.clear();
  looks_.clear();
  to_install_.reset();
  if (frozen_answer_ != nullptr) std::exchange(frozen_answer_, nullptr)(fail(Code::stopped, why), applied_);
  for (std::vector<Question>& job : std::exchange(fetching_, {})) {
    for (Question& one : job) one.answer(fail(Code::stopped, why), applied_);
  }
  for (auto* all : {&unfetched_, &long_questions_, &questions_}) {
    for (Question& one : std::exchange(*all, {})) one.answer(fail(Code::stopped, why), applied_);
  }
  for (auto* all : {&served_, &waiting_}) {
    for (Saved& saved : std::exchange(*all, {})) saved(fail(Code::stopped, why));
  }
}

void MachineRunner::broken(const Error& why) {
  if (state_ != State::stopped) owner_.on_broken(why);
}

bool MachineRunner::is_sound() {
  const std::optional<Error> failure = large_state_ == nullptr ? std::nullopt : large_state_->failure();
  if (failure) broken(*failure);
  return !failure;
}

std::size_t MachineRunner::questions() const {
  std::size_t count = questions_.size() + long_questions_.size() + unfetched_.size();
  for (const std::vector<Question>& job : fetching_) count += job.size();
  return count;
}

// --- the next task ---

void MachineRunner::pump() {
  if (is_resting_) return;
  const auto life = lifetime_.watch();
  const auto has_more = [this] {
    return to_install_ || !looks_.empty() || !questions_.empty() || !queue_.empty() || must_take() || must_sync() ||
           may_answer_long();
  };
  const Instant end = seams_.loop.now() + batch_time_on_loop;
  while (!life.is_over() && state_ == State::idle && has_more()) {
    if (end < seams_.loop.now()) return rest();
    pump_once();
  }
  if (life.is_over() || large_state_ == nullptr) return;
  for (const std::string& part : large_state_->take_corrected_parts()) seams_.snapshots.doubt_part(part);
  if (Task chore = large_state_->take_chore()) seams_.worker.run(std::move(chore), [] {});
}

// Lets the loop read its sockets and run its timers first. A posted task could still run before them.
void MachineRunner::rest() {
  is_resting_ = true;
  seams_.loop.wake_at(seams_.loop.now(), [this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    is_resting_ = false;
    pump();
  });
}

// A snapshot that is due comes before the next command, because it must end at this index. Queries and commands take
// turns, so that neither delays the other.
void MachineRunner::pump_once() {
  if (to_install_) return restore();
  if (must_take()) return take();
  if (must_sync()) return sync();
  if (!looks_.empty()) return look();
  const bool is_turn_of_queue = (questions_.empty() && !may_answer_long()) || (answered_last_ && !queue_.empty());
  answered_last_ = !is_turn_of_queue;
  if (is_turn_of_queue) return apply_batch();
  if (may_answer_long()) return answer_long();
  tell_time();
  may_block_ ? answer_on_worker(questions_, questions_max) : answer_on_loop();
}

// Requires: called by pump(), which continues with the next task.
template <class T>
void MachineRunner::on_machine(const char* function, bool is_long, MoveOnlyFunction<T(Machine&)> work,
                               MoveOnlyFunction<void(T)> then) {
  state_ = State::busy;
  const auto end = [this](auto& told, T result) {
    if (state_ == State::stopped) return;
    state_ = State::idle;
    told(std::move(result));
  };
  if (!may_block_ && !is_long) {
    T result = work(*seams_.machine);
    return end(then, std::move(result));
  }
  call_ = {function, seams_.loop.now()};
  auto result = std::make_shared<std::optional<T>>();
  seams_.worker.run(
      [machine = seams_.machine, work = std::move(work), result]() mutable { result->emplace(work(*machine)); },
      [this, end, then = std::move(then), result, life = lifetime_.watch()]() mutable {
        if (life.is_over()) return;
        call_.reset();
        end(then, std::move(**result));
        if (!life.is_over()) pump();
      });
}

// --- applying ---

// Applies the next entries, up to the first index where a snapshot is due.
void MachineRunner::apply_batch() {
  while (!queue_.empty() && queue_.front().index() <= applied_) queue_.pop_front();
  if (queue_.empty()) return;
  std::size_t count = std::min(queue_.size(), batch_max);
  if (may_take() && may_be_due(queue_.front().index(), queue_[count - 1].index())) {
    for (std::size_t at = 0; at < count; ++at) {
      if (is_due(queue_[at].index())) count = at + 1;
    }
  }
  Batch batch;
  const auto first = std::make_move_iterator(queue_.begin());
  batch.records.assign(first, first + static_cast<std::ptrdiff_t>(count));
  batch.outcomes.reserve(count);
  last_batch_.begun = seams_.loop.now();
  const BatchClock clock(seams_.loop, last_batch_.begun, may_block_ ? batch_time_on_worker : batch_time_on_loop);
  const bool is_on_worker = may_block_ || std::exchange(is_next_long_, false);
  on_machine<Batch>(
      can_sync_ ? "apply() or commit()" : "apply()", is_on_worker,
      [batch = std::move(batch), clock = clock, is_on_worker](Machine& machine) mutable {
        std::size_t bytes = 0;
        for (const raft::Record& record : batch.records) {
          batch.is_next_long = !is_on_worker && machine.is_long(record);
          if (batch.is_next_long) break;
          if (Result<> applied = apply_one(machine, record, batch.outcomes.emplace_back()); !applied) {
            batch.failure = applied.error();
            batch.outcomes.pop_back();
            break;
          }
          bytes += bytes_of(batch.outcomes.back());
          if (bytes >= batch_outcome_bytes_max || clock.is_up_after(record)) break;
        }
        if (batch.outcomes.empty()) return std::move(batch);
        // Nobody learns a result before its effect is in the state.
        const raft::Index last = batch.records[batch.outcomes.size() - 1].index();
        if (batch.failure) {
          if (machine.can_sync()) batch.outcomes.clear();
        } else if (Result<> committed = vital(last, [&] { return machine.commit(last); }); !committed) {
          batch.failure = committed.error();
          batch.outcomes.clear();
        }
        return std::move(batch);
      },
      [this](Batch done) { end_batch(std::move(done)); });
}

void MachineRunner::end_batch(Batch batch) {
  last_batch_.ended = seams_.loop.now();
  is_next_long_ = batch.is_next_long;
  if (!batch.failure) {
    read_usage();
    tell_time();
  }
  for (std::size_t at = batch.outcomes.size(); at < batch.records.size(); ++at) {
    queue_[at] = std::move(batch.records[at]);
  }
  queue_.pop_front(batch.outcomes.size());
  const auto life = lifetime_.watch();
  for (std::size_t at = 0; at < batch.outcomes.size(); ++at) {
    applied_ = batch.records[at].index();
    owner_.on_applied(batch.records[at], batch.outcomes[at]);
    if (life.is_over() || state_ == State::stopped) return;
  }
  if (!batch.outcomes.empty()) owner_.on_applied_to(applied_);
  if (life.is_over() || state_ == State::stopped) return;
  if (batch.failure) return broken(*batch.failure);
  is_wanted_ |= may_take() && (is_due(applied_) || wastes_disk());
}

void MachineRunner::tell_time() {
  if (!usage_.lease_due) return;
  if (const auto now = owner_.time_of_leader()) large_state_->on_answered(next(applied_), *now);
}

void MachineRunner::look() {
  Task first = std::move(looks_.front());
  looks_.pop_front();
  first();
}

void MachineRunner::read_usage() {
  if (large_state_ == nullptr) return;
  const std::uint64_t unsaved_before = usage_.unsaved_percent;
  usage_ = large_state_->usage();
  if (usage_.unsaved_percent > unsaved_before) unsaved_grew_ = seams_.loop.now();
}

// --- queries ---

void MachineRunner::answer_on_loop() {
  const auto life = lifetime_.watch();
  const Instant end = seams_.loop.now() + batch_time_on_loop;
  do {
    Question question = std::move(questions_.front());
    questions_.pop_front();
    if (large_state_ != nullptr && large_state_->is_long_query(question.query)) {
      long_questions_.push_back(std::move(question));
      continue;
    }
    state_ = State::busy;
    if (large_state_ != nullptr) large_state_->begin_trial(std::move(question.fetch));
    Result<Queried> result = guarded([&] { return seams_.machine->query(question.query); });
    std::shared_ptr<Fetch> fetch = large_state_ == nullptr ? nullptr : large_state_->end_trial();
    if (state_ == State::busy) state_ = State::idle;
    if (fetch != nullptr && result) {
      await_values(std::move(question), std::move(fetch));
      continue;
    }
    const raft::Index seen = applied_;
    if (!result) static_cast<void>(is_sound());
    question.answer(std::move(result), seen);
  } while (!life.is_over() && state_ == State::idle && !questions_.empty() && seams_.loop.now() <= end);
  if (!life.is_over()) fetch_values();
}

void MachineRunner::await_values(Question question, std::shared_ptr<Fetch> fetch) {
  if (fetch->bytes() > fetch_bytes_max || ++question.trials == trials_max) {
    return long_questions_.push_back(std::move(question));
  }
  question.fetch = std::move(fetch);
  unfetched_.push_back(std::move(question));
}

// One job takes all queries that wait, so that the disk gets their reads at once. Values that were fetched count for
// the limit until their queries have run again.
void MachineRunner::fetch_values() {
  const bool has_unused = !questions_.empty() && questions_.back().fetch != nullptr;
  if (unfetched_.empty() || fetching_.size() >= fetches_max || has_unused) return;
  const auto job = fetching_.emplace(fetching_.end());
  std::vector<std::shared_ptr<Fetch>> fetches;
  for (std::uint64_t bytes = 0; !unfetched_.empty() && job->size() < questions_max; unfetched_.pop_front()) {
    Question& one = unfetched_.front();
    if (!is_unwanted(one.deadline, one.is_abandoned, seams_.loop.now())) {
      if ((bytes += one.fetch->bytes()) > fetch_bytes_max) break;
      fetches.push_back(one.fetch);
    }
    job->push_back(std::move(one));
  }
  seams_.worker.run(
      [fetches = std::move(fetches)] {
        for (const std::shared_ptr<Fetch>& fetch : fetches) {
          if (fetches.size() > 1 || fetch->values() > 1) fetch->announce();
        }
        for (const std::shared_ptr<Fetch>& fetch : fetches) fetch->run();
      },
      [this, job, life = lifetime_.watch()] {
        if (life.is_over() || state_ == State::stopped || !is_sound()) return;
        std::vector<Answer> dropped;
        for (Question& one : *job) {
          const bool is_dropped = is_unwanted(one.deadline, one.is_abandoned, seams_.loop.now());
          is_dropped ? dropped.push_back(std::move(one.answer)) : questions_.push_back(std::move(one));
        }
        fetching_.erase(job);
        const raft::Index seen = applied_;
        for (Answer& answer : dropped) answer(waited_too_long(), seen);
        if (!life.is_over()) pump();
        if (!life.is_over()) fetch_values();
      });
}

void MachineRunner::answer_long() {
  const bool is_dropped =
      is_unwanted(long_questions_.front().deadline, long_questions_.front().is_abandoned, seams_.loop.now());
  FrozenQuery frozen = is_dropped ? nullptr : large_state_->freeze(long_questions_.front().query);
  if (!is_dropped && frozen == nullptr) return answer_on_worker(long_questions_, 1);
  Answer answer = std::move(long_questions_.front().answer);
  long_questions_.pop_front();
  if (is_dropped) return answer(waited_too_long(), applied_);
  frozen_answer_ = std::move(answer);
  auto result = std::make_shared<Result<Queried>>();
  seams_.worker.run([frozen = std::move(frozen), result]() mutable { *result = guarded([&] { return frozen(); }); },
                    [this, result, seen = applied_, life = lifetime_.watch()] {
                      if (life.is_over() || state_ == State::stopped || !is_sound()) return;
                      std::exchange(frozen_answer_, nullptr)(std::move(*result), seen);
                      if (!life.is_over()) pump();
                    });
}

// The questions remain in their queue, so that stop() can answer them. Those that do not begin in time wait for the
// next turn of the queries, so that slow ones do not keep the commands waiting together.
void MachineRunner::answer_on_worker(Queue<Question>& questions, std::size_t count_max) {
  Asked asked;
  for (auto one = questions.begin(); one != questions.end() && asked.questions.size() < count_max; ++one) {
    asked.questions.push_back({std::move(one->query), nullptr, one->deadline, one->is_abandoned});
  }
  asked_ = &questions;
  *asked_at_ = 0;
  on_machine<Asked>(
      "query()", true,
      [asked = std::move(asked), at = asked_at_, &loop = seams_.loop](Machine& machine) mutable {
        Instant now = loop.now();
        const Instant end = now + batch_time_on_worker;
        for (const Question& one : asked.questions) {
          at->store(asked.results.size(), std::memory_order_relaxed);
          const bool is_dropped = is_unwanted(one.deadline, one.is_abandoned, now);
          asked.results.push_back(is_dropped ? waited_too_long() : guarded([&] { return machine.query(one.query); }));
          now = loop.now();
          if (end < now) break;
        }
        return std::move(asked);
      },
      [this, &questions](Asked done) {
        asked_ = nullptr;
        if (!is_sound()) return;
        std::vector<Answer> answers;
        for (; answers.size() < done.results.size(); questions.pop_front()) {
          answers.push_back(std::move(questions.front().answer));
        }
        auto waiting = questions.begin();
        for (std::size_t at = answers.size(); at < done.questions.size(); ++at, ++waiting) {
          waiting->query = std::move(done.questions[at].query);
        }
        const auto life = lifetime_.watch();
        const raft::Index seen = applied_;
        for (std::size_t at = 0; at < answers.size(); ++at) {
          answers[at](std::move(done.results[at]), seen);
          if (life.is_over()) return;
        }
      });
}

bool MachineRunner::runs_wanted_query() const {
  if (asked_ == nullptr || state_ == State::stopped) return false;
  const Question& one = (*asked_)[asked_at_->load(std::memory_order_relaxed)];
  return !is_unwanted(one.deadline, one.is_abandoned, seams_.loop.now());
}

// --- snapshots ---

std::uint64_t MachineRunner::snapshot_work() const {
  if (can_sync_) return 0;
  return saved_usage_.snapshot_work ? *saved_usage_.snapshot_work : seams_.snapshots.newest_bytes();
}

bool MachineRunner::has_long_log(std::uint64_t log_bytes) const {
  const std::uint64_t due_after = std::min(rules_.bytes, usage_.snapshot_after.value_or(UINT64_MAX));
  return rules_.bytes > 0 && log_bytes + usage_.unlogged_bytes >= due_after;
}

// The number of entries from `index` to the next one at which all members may write a snapshot.
std::uint64_t MachineRunner::entries_to_mark(raft::Index index) const {
  const std::uint64_t entries = rules_.entries;
  return entries == 0 ? UINT64_MAX : (entries - (index.value + group_.value % entries) % entries) % entries;
}

// False if is_due() is false from `first` to `last`.
bool MachineRunner::may_be_due(raft::Index first, raft::Index last) const {
  if (no_snapshots_ || last <= snapshot_) return false;
  return entries_to_mark(first) <= last - first || has_long_log(owner_.log_bytes_between(snapshot_, last));
}

bool MachineRunner::is_due(raft::Index index) const {
  if (no_snapshots_ || index <= snapshot_) return false;
  const std::uint64_t log_bytes = owner_.log_bytes_between(snapshot_, index);
  if (has_long_log(log_bytes)) return true;
  if (entries_to_mark(index) != 0) return false;
  // A snapshot passes the whole state. So the log must grow with the state, or most of the work would be snapshots.
  const std::uint64_t state_bytes = snapshot_work();
  return state_bytes <= small_snapshot || state_bytes <= log_bytes * 2;
}

// A snapshot may be half as large again as its state. The state must have shrunk too, or each snapshot of a state that
// needs more than it says would cause the next one.
bool MachineRunner::wastes_disk() const {
  if (usage_.has_waste) return applied_ > snapshot_;
  if (!usage_.stored_bytes || (rules_.entries == 0 && rules_.bytes == 0)) return false;
  const std::uint64_t needed = *usage_.stored_bytes + small_waste;
  return needed <= saved_usage_.stored_bytes.value_or(0) &&
         needed + *usage_.stored_bytes / 2 <= seams_.snapshots.newest_bytes();
}

// While nobody waits for the disk, a shorter log is worth a snapshot than in is_due().
void MachineRunner::on_idle() {
  const std::uint64_t log_bytes = owner_.log_bytes_between(snapshot_, applied_);
  const bool has_rules = rules_.entries > 0 || rules_.bytes > 0;
  const bool is_long = long_log <= log_bytes && snapshot_work() <= log_bytes * 8;
  is_wanted_ |= has_rules && is_long && !no_snapshots_ && may_take();
  pump();
}

// The room for unsaved values opens evenly, so that it lasts for a snapshot that takes nearly twice as long as the
// last.
bool MachineRunner::is_ahead_of_snapshot() const {
  if (!is_saving_routinely() || usage_.unsaved_percent <= unpaced_percent || is_outrun()) return false;
  const auto percent = static_cast<std::int64_t>(usage_.unsaved_percent - unpaced_percent);
  const Instant due = saving_since_ + std::min(saving_took_, paced_time_max) * 2 * percent / 100;
  return seams_.loop.now() < std::min(due, unsaved_grew_ + pause_for_snapshot_max);
}

// A snapshot that becomes due while another one is being written is skipped.
bool MachineRunner::may_take() const { return !is_saving_ && retry_timer_ == TimerId{}; }

// Before the first entry there is nothing to save.
bool MachineRunner::must_take() const { return is_wanted_ && may_take() && applied_ > raft::Index{}; }

void MachineRunner::take() {
  is_wanted_ = false;
  const bool tidies = std::exchange(tidies_, false);
  std::vector<Saved> waiting = std::exchange(waiting_, {});
  if (no_snapshots_) {
    for (Saved& saved : waiting) saved(std::unexpected(*no_snapshots_));
    return;
  }
  if (can_sync_ && waiting.empty() && !is_lost_) return sync();
  const raft::SnapshotMeta meta = owner_.meta_at(applied_);
  if (applied_ <= saved() && !is_lost_) {
    for (Saved& saved : waiting) saved(meta);
    return;
  }
  is_saving_ = true;
  saving_since_ = seams_.loop.now();
  usage_.unsaved_percent = 0;
  usage_.unlogged_bytes = 0;
  saved_usage_ = usage_;
  usage_.copied_bytes = 0;
  served_ = std::move(waiting);
  on_machine<Result<SnapshotTask>>(
      "snapshot()", usage_.is_slow_to_copy || tidies,
      [tidies](Machine& machine) {
        if (tidies) machine.large_state()->tidy();
        return guarded([&] { return machine.snapshot(); });
      },
      [this, meta](Result<SnapshotTask> task) { write(meta, std::move(task)); });
}

// Takes the place of a snapshot.
void MachineRunner::sync() {
  is_sync_wanted_ = false;
  if (applied_ <= snapshot_) return;
  const raft::SnapshotMeta meta = owner_.meta_at(applied_);
  on_machine<Result<>>(
      "sync()", true, [index = applied_](Machine& machine) { return vital(index, [&] { return machine.sync(); }); },
      [this, meta](const Result<>& synced) {
        if (!synced) return broken(synced.error());
        snapshot_ = meta.last.index;
        seams_.snapshots.supersede(snapshot_);
        owner_.on_saved(meta);
      });
}

void MachineRunner::write(const raft::SnapshotMeta& meta, Result<SnapshotTask> task) {
  if (!task) {
    if (task.error().code == Code::unsupported && !can_sync_) no_snapshots_ = task.error();
    return end_save(meta, fail(task));
  }
  // The task may use data of the machine, so it keeps the machine alive.
  auto careful = [machine = seams_.machine, task = std::move(*task)](SnapshotWriter& writer) mutable {
    return guarded([&] { return task(writer); });
  };
  seams_.snapshots.save(meta, std::move(careful), [this, meta, life = lifetime_.watch()](Result<> written) {
    if (!life.is_over()) end_save(meta, std::move(written));
  });
}

void MachineRunner::end_save(const raft::SnapshotMeta& meta, Result<> written) {
  if (is_saving_routinely()) saving_took_ = seams_.loop.now() - saving_since_;
  is_saving_ = false;
  if (state_ == State::stopped || !is_sound()) return;
  const auto life = lifetime_.watch();
  std::vector<Saved> served = std::exchange(served_, {});
  if (written) {
    retry_after_ = rules_.retry_min;
    is_lost_ = false;
    unreplaced_.reset();
    written_ = meta.last.index;
    snapshot_ = std::max(snapshot_, meta.last.index);
    if (state_ == State::idle) read_usage();
    is_wanted_ |= wastes_disk();
    owner_.on_saved(meta);
  } else if (!no_snapshots_) {
    retry(written.error());
  } else if (served.empty()) {
    owner_.on_snapshot_failed(*no_snapshots_, {});
  }
  for (Saved& saved : served) saved(written ? Result<raft::SnapshotMeta>(meta) : fail(written));
  if (!life.is_over()) pump();
}

// Retries at once if a caller is waiting for a snapshot. The caller gets the error if this attempt fails too.
void MachineRunner::retry(const Error& why) {
  const Duration again = waiting_.empty() ? retry_after_ : Duration{};
  retry_after_ = std::min(retry_after_ * 2, rules_.retry_max);
  is_wanted_ = true;
  is_sync_wanted_ = can_sync_;
  if (is_lost_) unreplaced_ = why;
  retry_timer_ = seams_.loop.wake_at(seams_.loop.now() + again, [this] {
    retry_timer_ = {};
    pump();
  });
  owner_.on_snapshot_failed(why, again);
}

// Entries that arrive meanwhile remain in the queue. Those that the snapshot covers are skipped afterwards (P65).
void MachineRunner::restore() {
  const raft::SnapshotMeta meta = *to_install_;
  // P60: the machine has applied as much in the meantime. The snapshot counts like one of its own.
  if (meta.last.index <= applied_) {
    to_install_.reset();
    snapshot_ = std::max(snapshot_, meta.last.index);
    return owner_.on_saved(meta);
  }
  state_ = State::busy;
  auto is_begun = std::make_shared<bool>(false);
  auto use = [machine = seams_.machine, is_begun, index = meta.last.index](SnapshotReader& reader) {
    *is_begun = true;
    if (LargeState* const state = machine->large_state()) state->discard();
    return restore_machine(*machine, reader, index);
  };
  seams_.snapshots.read(meta.last, std::move(use), [this, meta, is_begun, life = lifetime_.watch()](Result<> restored) {
    if (life.is_over() || state_ == State::stopped) return;
    // The host is out of file descriptors, and the machine is unchanged.
    if (!restored && restored.error().code == Code::busy && !*is_begun) {
      seams_.loop.wake_at(seams_.loop.now() + restore_pause, [this, life] {
        if (!life.is_over() && state_ != State::stopped) restore();
      });
      return;
    }
    if (!restored) {
      return broken({restored.error().code, "cannot install the snapshot up to index " +
                                                std::to_string(meta.last.index.value) + ": " + restored.error().text});
    }
    if (to_install_->last.index <= meta.last.index) to_install_.reset();
    applied_ = snapshot_ = meta.last.index;
    is_lost_ = false;
    unreplaced_.reset();
    state_ = State::idle;
    read_usage();
    saved_usage_ = usage_;
    owner_.on_restored(meta);
    if (!life.is_over()) pump();
  });
}

}  // namespace zraft::node
