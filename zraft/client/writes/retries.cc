// SPDX-License-Identifier: Apache-2.0
//
// What a Proposer does when an attempt fails, or a deadline passes. Unordered writes are retried independently.
//
// Ordered writes use go-back-N. The group refuses a write if the write before it is missing, so after a failure all
// later attempts fail too. The Proposer waits until they have ended, and starts again at the oldest write. It begins
// with one request in flight, and allows one more for each request that ends. So a group without a leader, or at a
// limit, does not get the whole window in each round. The Proposer pauses only if no write has ended in the last round:
// otherwise the failure may just follow from the failure of an earlier write.
//
// After a refused command, the Proposer sends all writes again at once. So one round finds all commands that the leader
// refuses, and the next round skips them. Otherwise each refused command would cost a round of its own.
//
// Unordered writes use go-back-N too while their session is full. The session frees capacity only when the oldest write
// ends, so retries in a random order would fill it with later writes.
#include <algorithm>
#include <string>
#include <utility>

#include "zraft/client/writes/proposer.h"

namespace zraft::client {
namespace {

// The minimum pause between two scans for writes whose deadline has passed.
constexpr Duration deadline_scan_interval = Duration::milliseconds(5);
// How long after its deadline an attempt still waits for a reply. If a refusal arrives in this time, the write is known
// not to be applied.
constexpr Duration answer_grace = Duration::milliseconds(4);
// The most writes past their deadline that one turn of the loop ends. Inside a node, the same loop may also have to
// send Raft heartbeats.
constexpr std::size_t ended_in_turn_max = 2'048;

}  // namespace

void Proposer::retry(const Attempt& attempt, Repeated&& answer) {
  const auto failures = std::make_shared<const Failures>(std::move(answer.failures));
  const Instant due = loop_.now() + *answer.pause;
  const bool goes_back = is_ordered_ || answer.reply.cause == node::Cause::session_is_full;
  for (std::uint64_t sequence = attempt.first; sequence < attempt.first + attempt.count; ++sequence) {
    Write* const write = writes_.find(sequence);
    if (write == nullptr) continue;
    write->attempt = 0;
    write->may_be_applied |= answer.is_outcome_unknown;
    write->failures = failures;
    if (!goes_back) write->not_before = due;
  }
  if (goes_back && !backoff_.until) {
    backoff_.until = due;
    backoff_.failures = failures;
  }
  if (!goes_back && backoff_.attempts_max != SIZE_MAX) ++backoff_.attempts_max;
  send_again_from(attempt.first);
}

void Proposer::send_alone_again(std::uint64_t sequence, bool may_be_applied) {
  Write* const write = writes_.find(sequence);
  if (write == nullptr) return;
  write->attempt = 0;
  write->may_be_applied |= may_be_applied;
  // The writes of one write_all() are retried together and not alone, because they share one deadline.
  write->goes_alone = write->run == nullptr;
  send_again_from(sequence);
}

// Gives up waiting for an attempt.
void Proposer::withdraw(std::uint64_t number) {
  const Attempt attempt = *attempts_.find(number);
  attempts_.erase(number);
  const bool was_sent = client_.may_be_done(attempt.request);
  const auto failures = std::make_shared<const Failures>(client_.failures_of(attempt.request));
  client_.cancel(attempt.request);
  for (std::uint64_t sequence = attempt.first; sequence < attempt.first + attempt.count; ++sequence) {
    send_alone_again(sequence, was_sent);
    Write* const write = writes_.find(sequence);
    if (write != nullptr && (attempt.request != RequestNumber{} || write->failures == nullptr))
      write->failures = failures;
  }
  count_ended_attempt();
}

// Detaches a write from its attempt, because the write is about to end. The attempt stays in flight if other writes may
// still get their answers from it.
void Proposer::leave_attempt(Write& write) {
  const Attempt& attempt = *attempts_.find(write.attempt);
  if (attempt.count == write.count() || !client_.may_be_done(attempt.request)) return withdraw(write.attempt);
  write.attempt = 0;
  write.may_be_applied = true;
  write.failures = std::make_shared<const Failures>(client_.failures_of(attempt.request));
}

void Proposer::count_ended_attempt() {
  backoff_.has_progress = true;
  if (backoff_.attempts_max != SIZE_MAX) ++backoff_.attempts_max;
  if (attempts_.empty() && next_to_send_ > last_sequence_) backoff_.attempts_max = SIZE_MAX;
  send_soon();
}

bool Proposer::is_backing_off(Instant now) {
  if (!backoff_.until) return false;
  if (!attempts_.empty()) return true;
  if (!backoff_.has_progress && now < *backoff_.until) {
    send_at(*backoff_.until);
    return true;
  }
  backoff_.until.reset();
  backoff_.has_progress = false;
  backoff_.attempts_max = std::exchange(backoff_.has_refusal, false) ? SIZE_MAX : 1;
  return false;
}

void Proposer::send_at(Instant when) {
  if (send_timer_.second <= when) return;
  loop_.cancel(send_timer_.first);
  const auto ring = [this] {
    send_timer_ = {{}, Instant::never()};
    send_again_from(0);
  };
  send_timer_ = {loop_.wake_at(when, ring), when};
}

// --- deadlines ---

void Proposer::watch_deadline(Instant deadline) {
  loop_.cancel(deadline_timer_.first);
  deadline_timer_ = {loop_.wake_at(deadline, [this] { end_late(); }), deadline};
}

void Proposer::end_late() {
  const Instant now = loop_.now();
  deadline_timer_ = {{}, Instant::never()};
  std::vector<std::uint64_t> late;
  Instant next = Instant::never();
  for (const auto& [number, attempt] : attempts_) {
    attempt.deadline <= now - answer_grace ? late.push_back(number) : void(next = std::min(next, attempt.deadline));
  }
  for (const std::uint64_t number : std::exchange(late, {})) withdraw(number);
  for (auto [sequence, write] : writes_) {
    if (write.is_reserved()) continue;
    if (write.deadline <= now - answer_grace && attempts_.contains(write.attempt)) leave_attempt(write);
    write.attempt == 0 && write.deadline <= now ? late.push_back(sequence)
                                                : void(next = std::min(next, write.deadline));
    if (late.size() == ended_in_turn_max) break;
  }
  if (late.size() == ended_in_turn_max) {
    watch_deadline(now);
  } else if (next != Instant::never()) {
    watch_deadline(std::max(next, now + deadline_scan_interval));
  }
  Ended ended;
  for (const std::uint64_t sequence : late) end_with(sequence, error_at_deadline(*writes_.find(sequence)), ended);
  tell(ended);
}

// Returns the error for a write whose deadline has passed. A write that is blocked by an earlier write reports the
// failure of the earlier write.
Error Proposer::error_at_deadline(const Write& write) const {
  const std::string unchanged = "; nothing was changed";
  const Failures* const failures = (backoff_.failures != nullptr ? backoff_.failures : write.failures).get();
  const Error last = failures == nullptr ? Error{} : failures->last;
  const std::string why = last.code == Code::timeout_unknown_outcome && !write.may_be_applied
                              ? "an earlier write was not answered"
                              : last.text;
  if (write.may_be_applied) {
    const bool knows_host = write.failures != nullptr && !write.failures->silent.empty();
    return {Code::timeout_unknown_outcome, (knows_host ? write.failures->silent : "the group") +
                                               " did not answer in time: the request may have been applied" +
                                               (why.empty() ? "" : "; the last failure was: " + why)};
  }
  if (session_ == nullptr || (opens_sessions_ && session_->is_ending())) {
    return {Code::timeout, "it did not succeed in time" + unchanged};
  }
  if (session_->is_starting()) return {Code::timeout, session_->why_starting() + unchanged};
  if (!why.empty()) return error_after(failures->refusals, why);
  return {Code::timeout,
          (write.was_sent ? "it did not succeed in time" : "earlier writes were not answered in time") + unchanged};
}

// Called when an overload begins. Refuses unsent writes, the newest first, so that the remaining writes have
// consecutive sequence numbers.
void Proposer::shed() {
  if (writes_.empty()) return;
  unpack(writes_.first_number() + limit_.window());
  std::vector<std::uint64_t> unsent;
  for (const auto& [sequence, write] : writes_) {
    if (!write.was_sent && !write.is_reserved() && !write.traits.bypasses_overload_limit) unsent.push_back(sequence);
  }
  Ended ended;
  for (; !unsent.empty() && under_way() > limit_.window(); unsent.pop_back()) {
    if (under_way() > limit_.kept(writes_.find(unsent.back())->deadline)) {
      end_with(unsent.back(), WriteLimit::refusal(), ended);
    }
  }
  tell(ended);
}

}  // namespace zraft::client
