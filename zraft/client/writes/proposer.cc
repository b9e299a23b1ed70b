// SPDX-License-Identifier: Apache-2.0
//
// The public functions of a Proposer, and the handling of its sessions. Sequence numbers continue from one session to
// the next, and the first write of a new session acknowledges all earlier numbers. So a write keeps its number when it
// moves to a new session.
#include "zraft/client/writes/proposer.h"

#include <algorithm>
#include <string>
#include <utility>

namespace zraft::client {
namespace {

constexpr Duration rest_after = Duration::seconds(10);
constexpr Duration rest_timeout = Duration::seconds(5);
// For a client inside a node, the session timeout is at least this many times the timeout of one attempt. So the
// session outlasts a request even with a long election timeout.
constexpr std::int64_t attempts_in_session = 10;

// True if a new session may succeed after a session has ended with this code.
bool is_worth_another_session(Code code) {
  return code == Code::session_expired || code == Code::stopped || code == Code::timeout || code == Code::all_failed;
}

}  // namespace

Proposer::Proposer(node::Loop& loop, AsyncClient& client, Random random, ProposerOptions options)
    : loop_(loop),
      client_(client),
      random_(random),
      options_(options),
      opens_sessions_(true),
      writes_max_(std::max(SessionOptions().writes_max, client.requests_max())) {
  if (options_.is_patient) limit_.be_patient();
}

Proposer::Proposer(node::Loop& loop, AsyncClient& client, Random random, const SessionOptions& options,
                   OnSessionState on_state, std::function<void(const Error&)> on_ending)
    : loop_(loop),
      client_(client),
      random_(random),
      options_{.keeps_order = options.keeps_order},
      opens_sessions_(false),
      writes_max_(options.writes_max),
      on_ending_(std::move(on_ending)),
      last_sequence_(options.resume ? options.resume->last_sequence : 0) {
  if (options.resume) {
    for (const std::uint64_t sequence : options.resume->unanswered) {
      if (!writes_.contains(sequence)) writes_.insert(sequence).may_be_applied = true;
    }
  }
  session_ = std::make_unique<SessionLease>(loop_, client_, static_cast<Owner&>(*this), options, random_.fork(),
                                            std::move(on_state), SessionLease::Opens::by_request);
}

Proposer::~Proposer() {
  loop_.cancel(send_timer_.first);
  loop_.cancel(deadline_timer_.first);
  loop_.cancel(rest_timer_);
}

// --- the caller ---

std::uint64_t Proposer::write(Bytes&& command, Instant deadline, Done&& done, WriteTraits traits) {
  if (has_ended_for_good()) return refuse(session_->why_over(), std::move(done));
  if (!traits.bypasses_overload_limit && !admit(deadline)) return refuse(WriteLimit::refusal(), std::move(done));
  if (under_way() >= writes_max_) {
    return refuse({Code::busy, std::to_string(writes_max_) + " writes are in flight: wait for answers first"},
                  std::move(done));
  }
  has_requesters_ |= !traits.requesters.empty();
  writes_.insert(++last_sequence_, std::move(command), deadline, std::move(done), std::move(traits));
  begin(last_sequence_, 1, deadline);
  return last_sequence_;
}

bool Proposer::write_all(const raft::Commands& commands, Instant deadline, DoneAll done) {
  if (has_ended_for_good() || limit_.window() != SIZE_MAX || under_way() + commands.size() > writes_max_) return false;
  const std::uint64_t first = std::exchange(last_sequence_, last_sequence_ + commands.size()) + 1;
  writes_.insert(first, Bytes(), deadline).run = std::make_unique<Run>(commands, std::move(done));
  packed_ += commands.size() - 1;
  begin(first, commands.size(), deadline);
  return true;
}

// Splits each Write::run up to `sequence` into single writes, which can then end one by one. A run is one queue item
// that stands for all writes of a write_all(). Some later runs are split too, because each split rebuilds the whole
// queue. References to writes become invalid.
void Proposer::unpack(std::uint64_t sequence) {
  if (packed_ == 0 || sequence <= unpacked_to_) return;
  unpacked_to_ = std::min(last_sequence_, sequence + session_window);
  for (auto [first, write] : std::exchange(writes_, {})) {
    if (write.run == nullptr || unpacked_to_ < first) {
      writes_.insert(first, std::move(write));
      continue;
    }
    packed_ -= write.count() - 1;
    const std::shared_ptr<Run> run = std::move(write.run);
    std::size_t at = 0;
    for (const BytesView command : std::exchange(run->commands, {})) {
      const auto done = [run, at](Outcome&& outcome) {
        node::Settled result{std::move(outcome.data), {outcome.index}};
        run->done(at, 1, std::move(outcome.error), {&result, 1});
      };
      writes_.insert(first + at++, Bytes(command), write.deadline, done, write.traits, write.was_sent,
                     write.may_be_applied, false, write.attempt, write.not_before, nullptr, write.failures);
    }
  }
}

std::uint64_t Proposer::reserve() {
  if (has_ended_for_good() || under_way() >= writes_max_) return 0;
  writes_.insert(++last_sequence_);
  return last_sequence_;
}

void Proposer::write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Instant deadline, Done done) {
  Write* const write = writes_.find(sequence);
  if (write == nullptr || !write->is_reserved()) {
    const std::string name = "the sequence number " + std::to_string(sequence);
    Error why{Code::bad_request, name + " is not reserved"};
    if (sequence == 0 && has_ended_for_good()) why = session_->why_over();
    if (sequence != 0 && sequence <= last_sequence_) {
      why = {Code::timeout_unknown_outcome, name + " was used already, so its write may have been applied"};
    }
    return void(refuse(std::move(why), std::move(done)));
  }
  write->command = std::move(command);
  write->deadline = deadline;
  write->done = std::move(done);
  // An earlier process may have sent this write, so it must not be refused as unsent.
  write->traits = {.is_ephemeral = is_ephemeral, .bypasses_overload_limit = true};
  has_ended_for_good() ? end_soon(sequence, session_->why_over()) : begin(sequence, 1, deadline);
}

void Proposer::begin(std::uint64_t sequence, std::size_t count, Instant deadline) {
  limit_.on_begun(under_way(), count);
  next_to_send_ = std::min(next_to_send_, sequence);
  if (!is_send_posted_) send_soon();
  if (deadline < deadline_timer_.second) watch_deadline(deadline);
}

std::uint64_t Proposer::refuse(Error error, Done done) {
  loop_.post([error = std::move(error), done = std::move(done), life = lifetime_.watch()]() mutable {
    if (!life.is_over()) done({.error = std::move(error), .data = {}});
  });
  return 0;
}

void Proposer::cancel(std::uint64_t sequence) {
  unpack(sequence);
  Write* const write = writes_.find(sequence);
  if (write == nullptr) return;
  // If the write's attempt has just ended, the write is about to get its result.
  if (write->attempt != 0 && !attempts_.contains(write->attempt)) return;
  if (write->attempt != 0) leave_attempt(*write);
  if (write->may_be_applied) {
    return end_soon(sequence, {Code::timeout_unknown_outcome, "cancelled before the answer: it may have been applied"});
  }
  end_soon(sequence, {Code::cancelled, write->was_sent ? "it was cancelled; nothing was changed"
                                                       : "it was cancelled before it was sent"});
}

void Proposer::cancel_unless_applied(std::uint64_t sequence) {
  unpack(sequence);
  Write* const write = writes_.find(sequence);
  if (write == nullptr) return;
  write->is_unwanted = true;
  if (write->attempt == 0 && !write->may_be_applied) cancel(sequence);
}

void Proposer::abandon(const std::string& why) {
  const Error unknown{Code::timeout_unknown_outcome, why + " before the answer: the write may have been applied"};
  const Error unchanged{Code::stopped, why + "; nothing was changed"};
  Ended ended;
  while (!writes_.empty()) {
    const Write& write = writes_.front();
    const Attempt* const attempt = attempts_.find(write.attempt);
    const bool is_out = write.attempt != 0 && (attempt == nullptr || client_.may_be_done(attempt->request));
    end_with(writes_.first_number(), write.may_be_applied || is_out ? unknown : unchanged, ended);
  }
  tell(ended);
}

// Fails a write. Every failure passes through here. If an earlier attempt may have applied the write, `error` is
// replaced by timeout_unknown_outcome. The write's callback is only added to `ended`. The caller runs it when this
// object is consistent again.
void Proposer::end_with(std::uint64_t sequence, Error error, Ended& ended) {
  Write& write = *writes_.find(sequence);
  if (write.may_be_applied && error.code != Code::timeout_unknown_outcome) {
    error.text.resize(std::min(error.text.size(), error.text.rfind("; nothing was changed")));
    error = {Code::timeout_unknown_outcome,
             "an attempt was not answered, and the write may have been applied; the last answer was: " + error.text};
  }
  if (error.code == Code::timeout_unknown_outcome) unknown_ = std::max(unknown_, sequence + write.count() - 1);
  packed_ -= write.count() - 1;
  if (write.run != nullptr) {
    write.done = [run = std::move(write.run)](Outcome&& all) { run->done(0, run->commands.size(), all.error, {}); };
  }
  if (write.done) ended.emplace_back(std::move(write.done), std::move(error));
  writes_.erase(sequence);
  backoff_.has_progress = true;
  send_soon();
}

void Proposer::end_soon(std::uint64_t sequence, Error error) {
  Ended ended;
  end_with(sequence, std::move(error), ended);
  for (auto& [done, why] : ended) refuse(std::move(why), std::move(done));
}

void Proposer::tell(Ended& ended) {
  if (ended.empty()) return;
  const auto life = lifetime_.watch();
  for (auto& [done, error] : ended) {
    if (!life.is_over()) done({.error = std::move(error), .data = {}});
  }
}

// --- the session ---

// Returns the sequence number up to which all writes have ended. They are never retried, so the group can forget their
// answers.
std::uint64_t Proposer::acknowledged() const { return writes_.empty() ? last_sequence_ : writes_.first_number() - 1; }

// Called when the session ends. Fails the unsent writes, unless a new session will take them. Writes that were sent
// keep waiting, because only the group knows whether they were applied.
void Proposer::on_ended(const Error& why) {
  const auto life = lifetime_.watch();
  if (on_ending_) on_ending_(why);
  if (life.is_over()) return;
  send_again_from(0);
  if (opens_sessions_ && is_worth_another_session(why.code)) return;
  std::vector<std::uint64_t> unsent;
  for (const auto& [sequence, write] : writes_) {
    if (!write.was_sent && !write.is_reserved()) unsent.push_back(sequence);
  }
  Ended ended;
  for (const std::uint64_t sequence : unsent) end_with(sequence, why, ended);
  tell(ended);
}

void Proposer::forget_session() {
  is_session_void_ = session_ != nullptr;
  send_again_from(0);
}

// Replaces the session. If the client is inside a node, the first write normally opens the new session. The group can
// refuse that, for example when the local member lags. After such a refusal, a separate request opens the session.
// Requires: no attempt is in flight.
void Proposer::renew_session(Ended& ended) {
  std::vector<std::uint64_t> unknown;
  std::vector<std::uint64_t> late;
  const Instant now = loop_.now();
  for (auto [sequence, write] : writes_) {
    if (write.may_be_applied) unknown.push_back(sequence);
    if (!write.may_be_applied && write.was_sent && write.deadline <= now) late.push_back(sequence);
    write.was_sent = write.goes_alone = false;
    write.not_before = {};
  }
  for (const std::uint64_t sequence : unknown) {
    end_with(sequence, {Code::timeout_unknown_outcome, "the session has ended, and the write may have been applied"},
             ended);
  }
  for (const std::uint64_t sequence : late) end_with(sequence, error_at_deadline(*writes_.find(sequence)), ended);
  if (writes_.empty()) return;
  const bool is_inside = !client_.own_host().empty();
  const bool was_refused = session_ != nullptr && session_->opening() && !is_session_void_;
  SessionOptions options{.keeps_order = options_.keeps_order};
  if (is_inside) options.timeout = std::max(options.timeout, client_.attempt_timeout() * attempts_in_session);
  using Opens = SessionLease::Opens;
  session_ = std::make_unique<SessionLease>(loop_, client_, static_cast<Owner&>(*this), options, random_.fork(),
                                            nullptr, is_inside && !was_refused ? Opens::by_write : Opens::by_request);
  is_session_void_ = is_ordered_ = writes_singly_ = false;
  window_ = session_window;
  backoff_ = {};
  if (options_.rests && rest_timer_ == node::TimerId{}) rest_later();
}

// Sets a timer that closes the session after `rest_after` without writes. With `keeps_order`, the session stays open
// while a write has an unknown outcome. The reason: the close request could get lost, and that write could then take
// effect after the writes of the next session.
void Proposer::rest_later() {
  const Instant due = writes_.empty() ? sent_at_ + rest_after : loop_.now() + rest_after;
  rest_timer_ = loop_.wake_at(due, [this] {
    rest_timer_ = {};
    if (!writes_.empty() || loop_.now() < sent_at_ + rest_after) return rest_later();
    if (options_.keeps_order && unknown_ != 0) {
      sent_at_ = loop_.now();
      return rest_later();
    }
    if (!is_session_void_) session_->close(loop_.now() + rest_timeout, [](const Result<>&) {});
    session_.reset();
    attempts_ = {};
    writes_.shrink();
  });
}

void Proposer::close(Instant deadline, MoveOnlyFunction<void(Result<>)> done) {
  const bool is_idle = session_ != nullptr && writes_.empty() && session_->state() == SessionState::connected;
  if (opens_sessions_ && (!is_idle || is_session_void_)) return done({});
  Ended ended;
  send_waiting(loop_.now(), ended);
  for (auto& [callback, why] : ended) refuse(std::move(why), std::move(callback));
  session_->close(deadline, std::move(done));
}

}  // namespace zraft::client
