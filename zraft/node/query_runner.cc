// SPDX-License-Identifier: Apache-2.0
//
// See query_runner.h. Any callback for an answer may destroy the QueryRunner.
#include "zraft/node/query_runner.h"

#include <utility>

namespace zraft::node {
namespace {

constexpr std::size_t questions_max = 64;  // limit for the queries in one job, because answers may be large
// A query first makes a trial run without the disk, to find which values it needs. A job on the worker fetches those
// values, and the query runs again. If the state has changed meanwhile, the query may need another fetch. These
// constants limit the concurrent jobs, the bytes per job, and the trial runs per query. A query that exceeds either of
// the last two limits is treated as a long query.
constexpr std::size_t fetches_max = 2;
constexpr std::uint64_t fetch_bytes_max = std::uint64_t{4} << 20;
constexpr std::uint8_t trials_max = 3;

std::unexpected<Error> waited_too_long() {
  return fail(Code::timeout, "the query waited too long for other ones: try again");
}

Result<> run_all(const std::vector<std::shared_ptr<Fetch>>& fetches) {
  for (const std::shared_ptr<Fetch>& fetch : fetches) {
    if (fetches.size() > 1 || fetch->values() > 1) fetch->announce();
  }
  for (const std::shared_ptr<Fetch>& fetch : fetches) {
    if (Result<> fetched = fetch->run(); !fetched) return fetched;
  }
  return {};
}

}  // namespace

// Queries that are answered on the worker.
struct QueryRunner::Asked {
  std::vector<Question> questions;       // the query bytes are moved here; the callbacks stay in the queue
  std::vector<Result<Queried>> results;  // one per query that has run; fewer than `questions` if the time ran out
};

void QueryRunner::ask(Bytes query, Answer answer, Instant deadline, Abandoned is_abandoned) {
  if (machine_.has_stopped()) return answer(machine_.why_stopped(), machine_.applied());
  short_.push_back({.query = std::move(query),
                    .answer = std::move(answer),
                    .deadline = deadline,
                    .is_abandoned = std::move(is_abandoned)});
  machine_.pump();
}

std::size_t QueryRunner::size() const {
  std::size_t count = short_.size() + long_.size() + unfetched_.size();
  for (const std::vector<Question>& job : fetching_) count += job.size();
  return count;
}

bool QueryRunner::runs_wanted_query() const {
  if (asked_ == nullptr || machine_.has_stopped()) return false;
  return !(*asked_)[asked_at_->load(std::memory_order_relaxed)].is_unwanted(machine_.loop().now());
}

void QueryRunner::stop() {
  const auto refuse = [this](Answer& answer) { answer(machine_.why_stopped(), machine_.applied()); };
  if (Answer frozen = std::exchange(frozen_answer_, nullptr)) refuse(frozen);
  for (std::vector<Question>& job : std::exchange(fetching_, {})) {
    for (Question& one : job) refuse(one.answer);
  }
  for (auto* all : {&unfetched_, &long_, &short_}) {
    for (Question& one : std::exchange(*all, {})) refuse(one.answer);
  }
}

void QueryRunner::answer_short() { machine_.may_block() ? answer_on_worker(short_, questions_max) : answer_on_loop(); }

void QueryRunner::answer_on_loop() {
  const auto life = machine_.watch();
  LargeState* const state = machine_.large_state();
  const Instant end = machine_.loop().now() + batch_time_on_loop;
  for (bool goes_on = true; goes_on;
       goes_on = !life.is_over() && machine_.is_free() && !short_.empty() && machine_.loop().now() <= end) {
    Question question = std::move(short_.front());
    short_.pop_front();
    if (state != nullptr && state->is_long_query(question.query)) {
      long_.push_back(std::move(question));
      continue;
    }
    machine_.hold();
    if (state != nullptr) state->begin_trial(std::move(question.fetch));
    Result<Queried> result = guarded([&] { return machine_.machine()->query(question.query); });
    std::shared_ptr<Fetch> fetch = state == nullptr ? nullptr : state->end_trial();
    machine_.release();
    if (fetch != nullptr && result) {
      await_values(std::move(question), std::move(fetch));
      continue;
    }
    const raft::Index seen = machine_.applied();
    if (!result && !machine_.is_sound()) result.error().code = Code::stopped;
    question.answer(std::move(result), seen);
  }
  if (!life.is_over()) fetch_values();
}

void QueryRunner::await_values(Question question, std::shared_ptr<Fetch> fetch) {
  if (fetch->bytes() > fetch_bytes_max || ++question.trials == trials_max) return long_.push_back(std::move(question));
  question.fetch = std::move(fetch);
  unfetched_.push_back(std::move(question));
}

// Fetches the values of the waiting queries from the disk, all in one job, so that the disk gets the reads together.
// Starts no job while values that were fetched earlier are still unused, which limits the memory for fetched values.
void QueryRunner::fetch_values() {
  const bool has_unused = !short_.empty() && short_.back().fetch != nullptr;
  if (unfetched_.empty() || fetching_.size() >= fetches_max || has_unused) return;
  const auto job = fetching_.emplace(fetching_.end());
  std::vector<std::shared_ptr<Fetch>> fetches;
  for (std::uint64_t bytes = 0; !unfetched_.empty() && job->size() < questions_max; unfetched_.pop_front()) {
    Question& one = unfetched_.front();
    if (!one.is_unwanted(machine_.loop().now())) {
      bytes += one.fetch->bytes();
      if (bytes > fetch_bytes_max) break;
      fetches.push_back(one.fetch);
    }
    job->push_back(std::move(one));
  }
  auto fetched = std::make_shared<Result<>>();
  machine_.worker().run([fetches = std::move(fetches), fetched] { *fetched = run_all(fetches); },
                        [this, job, fetched, life = machine_.watch()] {
                          if (life.is_over() || machine_.has_stopped()) return;
                          *fetched ? end_fetch(job) : machine_.break_down(fetched->error());
                        });
}

void QueryRunner::end_fetch(Job job) {
  std::vector<Answer> dropped;
  for (Question& one : *job) {
    one.is_unwanted(machine_.loop().now()) ? dropped.push_back(std::move(one.answer))
                                           : short_.push_back(std::move(one));
  }
  fetching_.erase(job);
  const auto life = machine_.watch();
  const raft::Index seen = machine_.applied();
  for (Answer& answer : dropped) answer(waited_too_long(), seen);
  if (!life.is_over()) machine_.pump();
  if (!life.is_over()) fetch_values();
}

void QueryRunner::answer_long() {
  const bool is_dropped = long_.front().is_unwanted(machine_.loop().now());
  FrozenQuery frozen = is_dropped ? nullptr : machine_.large_state()->freeze(long_.front().query);
  if (!is_dropped && frozen == nullptr) return answer_on_worker(long_, 1);
  Answer answer = std::move(long_.front().answer);
  long_.pop_front();
  if (is_dropped) return answer(waited_too_long(), machine_.applied());
  frozen_answer_ = std::move(answer);
  auto result = std::make_shared<Result<Queried>>();
  machine_.worker().run([frozen = std::move(frozen), result]() mutable { *result = guarded([&] { return frozen(); }); },
                        [this, result, seen = machine_.applied(), life = machine_.watch()] {
                          if (life.is_over() || machine_.has_stopped() || !machine_.is_sound()) return;
                          std::exchange(frozen_answer_, nullptr)(std::move(*result), seen);
                          if (!life.is_over()) machine_.pump();
                        });
}

// Runs up to `count_max` queries on the worker. They remain in their queue, so that stop() can answer them. Queries
// that do not start within batch_time_on_worker wait for the next job, so that many slow queries do not delay the
// commands.
void QueryRunner::answer_on_worker(Queue<Question>& questions, std::size_t count_max) {
  Asked asked;
  for (auto one = questions.begin(); one != questions.end() && asked.questions.size() < count_max; ++one) {
    asked.questions.push_back({std::move(one->query), nullptr, one->deadline, one->is_abandoned});
  }
  asked_ = &questions;
  *asked_at_ = 0;
  auto work = [asked = std::move(asked), at = asked_at_, &loop = machine_.loop()](Machine& machine) mutable {
    Instant now = loop.now();
    const Instant end = now + batch_time_on_worker;
    for (const Question& one : asked.questions) {
      at->store(asked.results.size(), std::memory_order_relaxed);
      asked.results.push_back(one.is_unwanted(now) ? waited_too_long()
                                                   : guarded([&] { return machine.query(one.query); }));
      now = loop.now();
      if (end < now) break;
    }
    return std::move(asked);
  };
  machine_.run<Asked>("query()", true, std::move(work),
                      [this, &questions](Asked done) { end_on_worker(questions, std::move(done)); });
}

void QueryRunner::end_on_worker(Queue<Question>& questions, Asked done) {
  asked_ = nullptr;
  if (!machine_.is_sound()) return;
  std::vector<Answer> answers;
  for (; answers.size() < done.results.size(); questions.pop_front()) {
    answers.push_back(std::move(questions.front().answer));
  }
  auto waiting = questions.begin();
  for (std::size_t at = answers.size(); at < done.questions.size(); ++at, ++waiting) {
    waiting->query = std::move(done.questions[at].query);
  }
  const auto life = machine_.watch();
  const raft::Index seen = machine_.applied();
  for (std::size_t at = 0; at < answers.size() && !life.is_over(); ++at) answers[at](std::move(done.results[at]), seen);
}

}  // namespace zraft::node
