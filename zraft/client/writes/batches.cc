// SPDX-License-Identifier: Apache-2.0
//
// How a Proposer packs its writes into requests, and handles their results. The reply to a batch reports only
// successes. A write that gets no result there is sent again alone, and then gets its own error. With a slow state
// machine, the first results arrive in early replies, while the request continues for the other writes.
#include <algorithm>
#include <utility>

#include "zraft/base/versions.h"
#include "zraft/client/local_node.h"
#include "zraft/client/writes/proposer.h"

namespace zraft::client {
namespace {

constexpr std::size_t batch_bytes_max = std::size_t{64} << 10;
constexpr Duration same_deadline = Duration::milliseconds(1);

}  // namespace

// --- sending ---

void Proposer::send_soon() {
  if (is_send_posted_ || writes_.empty() || next_to_send_ > last_sequence_) return;
  is_send_posted_ = true;
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    is_send_posted_ = false;
    flush();
  });
}

void Proposer::send_again_from(std::uint64_t sequence) {
  next_to_send_ = std::min(next_to_send_, sequence);
  send_soon();
}

// If the session has ended, waits for all attempts in flight before opening a new session. The writes in those attempts
// may have to be repeated in the new session, ahead of all later writes.
void Proposer::flush() {
  if (writes_.empty() || next_to_send_ > last_sequence_) return;
  Ended ended;
  if (!opens_sessions_ || (session_ != nullptr && !session_->is_ending() && !is_session_void_)) {
    send_waiting(loop_.now(), ended);
  } else if (attempts_.empty()) {
    renew_session(ended);
  }
  tell(ended);
}

// Sends the waiting writes that fit into the window. The window begins at the oldest write without an outcome. The
// group stores every answer from that write on, so the window bounds the group's memory. Before version 11, the group
// does not enforce an order, so ordered writes are sent one at a time.
void Proposer::send_waiting(Instant now, Ended& ended) {
  if (session_->is_starting() || is_backing_off(now)) return;
  is_ordered_ |= options_.keeps_order && client_.group_version() >= versions::v11;
  while (attempts_.size() < backoff_.attempts_max) {
    const auto next = writes_.from(next_to_send_);
    if (next == writes_.end()) {
      next_to_send_ = last_sequence_ + 1;
      return;
    }
    const auto [sequence, write] = *next;
    const bool is_small = write.bytes().size() <= batched_command_max;
    const std::uint64_t window = options_.keeps_order && !is_ordered_ ? 1 : is_small ? window_ : session_window;
    const std::uint64_t end = writes_.first_number() + std::min(window, limit_.window());
    if (sequence >= end || (options_.keeps_order && write.is_reserved())) return;  // later writes must wait too
    if (write.run != nullptr && write.attempt == 0 && (sequence + write.count() > end || !may_share(write))) {
      // Only some writes of this write_all() fit into the window. If possible, wait until all fit, and keep them
      // together.
      if (may_share(write) && !attempts_.empty() && limit_.window() == SIZE_MAX) return;
      unpack(sequence);
      continue;
    }
    next_to_send_ = sequence + write.count();
    if (write.attempt != 0 || write.is_reserved() || (!write.was_sent && !session_->may_write())) continue;
    if (write.was_sent && write.deadline <= now) {
      end_with(sequence, error_at_deadline(write), ended);
    } else if (write.is_unwanted && !write.may_be_applied) {
      end_with(sequence, {Code::cancelled, "it was cancelled; nothing was changed"}, ended);
    } else if (now < write.not_before) {
      send_at(write.not_before);
    } else {
      std::size_t bytes = 0;
      const Attempt attempt = gather(sequence, end, now, bytes);
      next_to_send_ = sequence + attempt.count;
      send(attempt, bytes);
    }
  }
}

bool Proposer::may_share(const Write& write) const {
  return write.shared == nullptr && write.command.size() <= batched_command_max && !write.goes_alone &&
         !write.is_unwanted && !write.traits.is_single && !writes_singly_ && client_.group_version() >= versions::v11;
}

// True if two deadlines are close enough for their writes to share a request. The request gets the later deadline, and
// a busy leader may hold back its refusal until that deadline. A write with a much earlier deadline would miss the
// refusal, and end with an unknown outcome.
bool Proposer::are_close(Instant deadline, Instant other, Instant now) const {
  const auto [earlier, later] = std::minmax(deadline, other);
  return later - earlier <= same_deadline || (limit_.window() == SIZE_MAX && later - earlier <= earlier - now);
}

// Builds the next attempt from the write `first`, and from the following writes before `end` that can share its
// request. Adds the size of their commands to `bytes`.
Proposer::Attempt Proposer::gather(std::uint64_t first, std::uint64_t end, Instant now, std::size_t& bytes) {
  auto next = writes_.from(first);
  const Write& head = (*next).second;
  const bool was_sent = head.was_sent;
  const bool shares = may_share(head);
  end = std::min<std::uint64_t>(end, first + (shares ? net::SessionWrites::count_max : 1));
  Attempt attempt{.first = first, .count = 0, .sent = now, .deadline = head.deadline};
  ++last_attempt_;
  for (; first + attempt.count < end && next != writes_.end(); ++next) {
    const auto [sequence, write] = *next;
    const bool joins = sequence == first + attempt.count && sequence + write.count() <= end && write.attempt == 0 &&
                       !write.is_reserved() && write.was_sent == was_sent &&
                       write.traits.is_ephemeral == head.traits.is_ephemeral && may_share(write) &&
                       (!was_sent || (write.not_before <= now && now < write.deadline)) && bytes < batch_bytes_max &&
                       are_close(head.deadline, write.deadline, now);
    if (attempt.count > 0 && !joins) break;
    write.was_sent = true;
    write.attempt = last_attempt_;
    bytes += write.run != nullptr ? write.run->commands.packed().bytes.size()
                                  : raft::Commands::length_size + write.command.size();
    attempt.deadline = std::max(attempt.deadline, write.deadline);
    attempt.count += write.count();
  }
  return attempt;
}

void Proposer::send(const Attempt& attempt, std::size_t bytes) {
  const std::uint64_t number = last_attempt_;
  const std::shared_ptr<const Failures>& failures = writes_.find(attempt.first)->failures;
  net::RequestBody body = request_for(attempt, bytes);
  net::Requesters requesters = requesters_of(attempt);
  RequestNumber& request = attempts_.insert(number, attempt).request;
  sent_at_ = attempt.sent;
  LocalNode* const node = client_.node_with_member();
  if (node == nullptr) {
    request = client_.send_once(
        std::move(body), attempt.deadline, failures == nullptr ? Failures() : *failures,
        [this, number, attempt, life = lifetime_.watch()](Repeated answer) {
          if (life.is_over()) return;
          if (!attempts_.contains(number)) return on_late_success(attempt, answer.reply);
          on_reply(number, std::move(answer));
        },
        std::move(requesters));
    return;
  }
  const std::uint32_t timeout_ms = milliseconds_until(attempt.deadline, attempt.sent);
  node->serve({.timeout_ms = timeout_ms, .body = std::move(body), .is_for_leader = true}, std::move(requesters),
              [this, number, failures, life = lifetime_.watch()](net::Reply&& reply) {
                if (!life.is_over()) on_reply(number, client_.take_local_reply(std::move(reply), failures.get()));
              });
}

net::Requesters Proposer::requesters_of(const Attempt& attempt) const {
  net::Requesters all;
  if (!has_requesters_) return all;
  for (auto next = writes_.from(attempt.first); next != writes_.end() && (*next).first < attempt.first + attempt.count;
       ++next) {
    const net::Requesters& own = (*next).second.traits.requesters;
    all.insert(all.end(), own.begin(), own.end());
  }
  return all;
}

net::RequestBody Proposer::request_for(const Attempt& attempt, std::size_t bytes) {
  auto next = writes_.from(attempt.first);
  Write& first = (*next).second;
  const auto complete = [&](auto request) {
    request.group = client_.group();
    request.session = session_->id();
    request.sequence = attempt.first;
    request.acknowledged = acknowledged();
    request.is_ephemeral = first.traits.is_ephemeral;
    request.is_ordered = is_ordered_;
    request.skipped = is_ordered_ ? ended_before(attempt.first) : 0;
    request.opening = session_->opening();
    return net::RequestBody(std::move(request));
  };
  if (attempt.count == 1) {
    if (first.shared == nullptr) first.shared = std::make_shared<const Bytes>(std::move(first.command));
    return complete(net::SessionWrite{.data = {first.shared, *first.shared}});
  }
  if (attempt.count == first.count()) return complete(net::SessionWrites{.commands = first.run->commands});
  auto buffer = std::make_shared_for_overwrite<char[]>(bytes);
  const BytesView packed(buffer.get(), bytes);
  for (char* to = buffer.get(); to != packed.data() + bytes; ++next) {
    const Write& write = (*next).second;
    to = write.run == nullptr ? raft::Commands::pack(write.command, to)
                              : to + write.run->commands.packed().bytes.copy(to, bytes);
  }
  return complete(net::SessionWrites{.commands = raft::Commands(Piece{std::move(buffer), packed}, attempt.count)});
}

// Returns how many consecutive writes directly before `sequence` have ended. The request carries this number, so that
// the group does not wait for those writes. Without the number, a failed write in an ordered session would block later
// writes until they time out too, and the session would never catch up.
std::uint16_t Proposer::ended_before(std::uint64_t sequence) const {
  const auto before = writes_.before(sequence);
  const std::uint64_t open = before == writes_.end() ? acknowledged() : (*before).first + (*before).second.count() - 1;
  return static_cast<std::uint16_t>(std::min<std::uint64_t>(sequence - 1 - open, UINT16_MAX));
}

// --- answers ---

void Proposer::on_reply(std::uint64_t number, Repeated&& answer) {
  const Attempt* const found = attempts_.find(number);
  if (found == nullptr) return;
  const Attempt attempt = *found;
  if (auto* const early = std::get_if<net::EarlyResults>(&answer.reply.body)) {
    if (attempt.count == 1 || early->from + early->results.each.size() > attempt.count) return;
    return tell_results(attempt, early->from, early->results.each, answer.reply.is_machine_busy);
  }
  attempts_.erase(number);
  if (answer.pause) return retry(attempt, std::move(answer));
  count_ended_attempt();
  attempt.count == 1 ? on_result(attempt, std::move(answer)) : on_results(attempt, std::move(answer));
}

// Accepts a successful reply that arrives after the client has stopped waiting for its attempt. Otherwise writes to a
// host that is always slow would never succeed. A reply from an earlier session does no harm, because its writes have
// ended by now.
void Proposer::on_late_success(const Attempt& attempt, net::Reply& reply) {
  const auto next = writes_.from(attempt.first);
  if (reply.error.code != Code::ok || next == writes_.end() || (*next).first >= attempt.first + attempt.count) return;
  if (auto* const data = std::get_if<net::Data>(&reply.body); data != nullptr && attempt.count == 1) {
    node::Settled result{std::move(data->data), data->index};
    tell_results(attempt, 0, {&result, 1}, reply.is_machine_busy);
  } else if (auto* const results = std::get_if<net::Results>(&reply.body); results != nullptr && attempt.count > 1) {
    tell_results(attempt, 0, std::span(results->each).first(std::min(results->each.size(), attempt.count)),
                 reply.is_machine_busy);
  }
}

// Handles the last reply to a batch. Two kinds of reply mean that the host could not send the results: a success
// without results, and an error whose body is net::Data. In both cases the writes may have been applied.
void Proposer::on_results(const Attempt& attempt, Repeated&& answer) {
  const Code code = answer.reply.error.code;
  auto* const results = code == Code::ok ? std::get_if<net::Results>(&answer.reply.body) : nullptr;
  const bool may_be_applied = answer.is_outcome_unknown || std::holds_alternative<net::Data>(answer.reply.body) ||
                              (code == Code::ok && results == nullptr);
  std::span<node::Settled> each;
  if (results != nullptr) each = std::span(results->each).first(std::min(results->each.size(), attempt.count));
  bool is_whole = true;
  for (std::size_t at = 0; at < attempt.count; ++at) {
    if (at < each.size() && each[at].index != raft::Index{}) continue;
    unpack(attempt.first + at);
    send_alone_again(attempt.first + at, may_be_applied);
    is_whole = false;
  }
  // After an ordered write has failed, the group refuses all later writes too. So send nothing until the attempts in
  // flight have ended.
  if (!is_whole && is_ordered_ && !backoff_.until) {
    backoff_.until = attempt.sent;
    backoff_.has_refusal = true;
  }
  writes_singly_ |= code == Code::unsupported;
  const bool has_last = each.size() == attempt.count && each.back().index != raft::Index{};
  window_ = std::max<std::uint64_t>(session_window, has_last ? results->window : 0);
  tell_results(attempt, 0, each, answer.reply.is_machine_busy);
}

void Proposer::on_result(const Attempt& attempt, Repeated&& answer) {
  Error& error = answer.reply.error;
  auto* const data = std::get_if<net::Data>(&answer.reply.body);
  if (error.code == Code::ok && data != nullptr) {
    node::Settled result{std::move(data->data), data->index};
    return tell_results(attempt, 0, {&result, 1}, answer.reply.is_machine_busy);
  }
  Write* const write = writes_.find(attempt.first);
  if (write == nullptr) return;
  const Error refusal = error;
  // If the reply has Data, the code is only the state machine's result, and the session has not expired.
  const bool has_expired = error.code == Code::session_expired && data == nullptr;
  if (error.code == Code::ok)
    error = {Code::timeout_unknown_outcome, answer.host + " sent an invalid answer to a write"};
  if (answer.reply.cause == node::Cause::answer_is_too_large)
    // The group has applied the write, and only the answer is too large. Clear the flag, so that end_with() does not
    // replace this error by timeout_unknown_outcome.
    write->may_be_applied = false;
  backoff_.has_refusal = true;
  Ended ended;
  if (opens_sessions_ && has_expired && !write->may_be_applied) {
    send_alone_again(attempt.first, /*may_be_applied=*/false);
  } else {
    end_with(attempt.first, std::move(error), ended);
  }
  const auto life = lifetime_.watch();
  if (has_expired) session_->on_expired(refusal);
  if (!life.is_over()) tell(ended);
}

// Completes the writes that have a result. In a batch, the index 0 means that the write has no result. The last reply
// to a batch repeats the results of the early replies, so some writes may have ended already.
void Proposer::tell_results(const Attempt& attempt, std::size_t from, std::span<node::Settled> results,
                            bool is_machine_busy) {
  const auto life = lifetime_.watch();
  const std::uint64_t first = attempt.first + from;
  const auto is_applied = [&](const node::Settled& one) { return one.index != raft::Index{} || attempt.count == 1; };
  if (std::ranges::none_of(results, is_applied)) return;
  if (results.size() < attempt.count || !std::ranges::all_of(results, is_applied))
    unpack(attempt.first + attempt.count - 1);
  if (!backoff_.until) backoff_.failures = nullptr;
  session_->on_renewed(attempt.sent);
  std::size_t count = 0;
  for (std::uint64_t sequence = first; !life.is_over() && sequence < first + results.size(); ++sequence) {
    node::Settled& one = results[sequence - first];
    Write* const write = is_applied(one) ? writes_.find(sequence) : nullptr;
    if (write == nullptr) continue;
    if (unknown_ < sequence) unknown_ = 0;
    count += write->count();
    if (const std::unique_ptr<Run> run = std::move(write->run)) {
      writes_.erase(sequence);
      packed_ -= run->commands.size() - 1;
      run->done(0, run->commands.size(), {}, results.subspan(sequence - first, run->commands.size()));
      sequence += run->commands.size() - 1;
    } else {
      Done done = std::move(write->done);
      writes_.erase(sequence);
      done({.error = {}, .data = std::move(one.result), .index = one.index.value});
    }
  }
  if (life.is_over()) return;
  send_soon();
  if (limit_.on_applied(count, is_machine_busy)) shed();
}

}  // namespace zraft::client
