// SPDX-License-Identifier: Apache-2.0
//
// The writes of a Session. `acknowledged` is the sequence number before the oldest write without an outcome: earlier
// writes are never repeated, so the group can forget their answers.
//
// Small writes of one turn of the loop share a request. It only brings successes: a write that gets no result there is
// sent again alone, and so learns its own error. The first deadline or cancellation ends the shared request. With a
// slow state machine, the first results come early, and the request goes on for the others.
#include <algorithm>
#include <utility>

#include "zraft/base/move_only_function.h"
#include "zraft/base/versions.h"
#include "zraft/client/async_session.h"

namespace zraft::client {
namespace {

constexpr std::size_t shared_command_max = std::size_t{1} << 10;  // a larger one is worth a buffer of its own
constexpr std::size_t shared_bytes_max = std::size_t{64} << 10;
constexpr Duration late_pause = Duration::milliseconds(5);  // between two looks at all writes

}  // namespace

std::uint64_t Session::acknowledged() const { return writes_.empty() ? last_sequence_ : writes_.first_number() - 1; }

std::uint64_t Session::write(Bytes command, bool is_ephemeral, Instant deadline, Done done) {
  if (Result<> admitted = is_over() ? Result<>() : admit(deadline); !admitted) {
    refuse(std::move(admitted.error()), std::move(done));
    return 0;
  }
  return write_shared(piece_of(std::move(command)), is_ephemeral, deadline, std::move(done));
}

std::uint64_t Session::write_shared(Piece command, bool is_ephemeral, Instant deadline, Done done, bool is_vital) {
  if (is_over() || was_closed_) {
    refuse(why_over(), std::move(done));
    return 0;
  }
  if (writes_.size() >= options_.writes_max) {
    refuse({Code::busy, std::to_string(options_.writes_max) + " writes are in flight: wait for answers first"},
           std::move(done));
    return 0;
  }
  const std::uint64_t sequence = ++last_sequence_;
  begin_write(sequence, writes_.insert(sequence, std::move(command), deadline, std::move(done), RequestNumber{},
                                       is_ephemeral, is_vital));
  return sequence;
}

std::uint64_t Session::reserve() {
  if (is_over() || was_closed_ || writes_.size() >= options_.writes_max) return 0;
  writes_.insert(++last_sequence_);
  return last_sequence_;
}

void Session::write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Instant deadline, Done done) {
  if (is_over() || was_closed_) return refuse(why_over(), std::move(done));
  Write* const write = writes_.find(sequence);
  if (write == nullptr || write->done) {
    return refuse({Code::bad_request, "the sequence number " + std::to_string(sequence) + " is not reserved"},
                  std::move(done));
  }
  *write = {.command = piece_of(std::move(command)),
            .deadline = deadline,
            .done = std::move(done),
            .request = {},
            .is_ephemeral = is_ephemeral,
            .is_vital = true};  // an earlier process may have sent it
  begin_write(sequence, *write);
}

void Session::begin_write(std::uint64_t sequence, Write& write) {
  limit_.on_begun(writes_.size());
  next_to_send_ = std::min(next_to_send_, sequence);
  send_waiting();
  if (write.request == RequestNumber{} && write.deadline < late_at_) watch_deadline(write.deadline);
}

void Session::refuse(Error error, Done done) {
  loop_.post([error = std::move(error), done = std::move(done), life = lifetime_.watch()]() mutable {
    if (!life.is_over()) done({.error = std::move(error), .data = {}});
  });
}

void Session::cancel_write(std::uint64_t sequence) {
  Write* const write = writes_.find(sequence);
  if (write == nullptr) return;
  write->is_cancelled = true;
  if (write->request != RequestNumber{}) return light_.cancel(write->request);
  Done done = std::move(write->done);
  writes_.erase(sequence);
  send_waiting();
  if (done) refuse({Code::cancelled, "it was cancelled before it was sent"}, std::move(done));
}

bool Session::may_be_applied(std::uint64_t sequence) const {
  const Write* const write = writes_.find(sequence);
  return write != nullptr && write->request != RequestNumber{} && light_.may_be_done(write->request);
}

// --- writes that are not sent yet ---

std::vector<std::uint64_t> Session::unsent_until(Instant deadline) const {
  std::vector<std::uint64_t> unsent;
  for (const auto& [sequence, write] : writes_) {
    if (write.request == RequestNumber{} && (write.done ? write.deadline : Instant::never()) <= deadline) {
      unsent.push_back(sequence);
    }
  }
  return unsent;
}

void Session::watch_deadline(Instant deadline) {
  loop_.cancel(late_timer_);
  late_at_ = deadline;
  late_timer_ = loop_.wake_at(deadline, [this] { end_late(); });
}

void Session::end_late() {
  const Instant now = loop_.now();
  late_at_ = Instant::never();
  Instant next = Instant::never();
  for (const auto& [sequence, write] : writes_) {
    if (write.request == RequestNumber{} && write.done && now < write.deadline) next = std::min(next, write.deadline);
  }
  if (next != Instant::never()) watch_deadline(std::max(next, now + late_pause));
  std::string why = awaits_version_ ? "no leader answered in time" : "earlier writes were not answered in time";
  if (state_ == SessionState::opening) {
    const Error failure = light_.last_failure(opening_);
    why = failure.text.empty() ? "no session was opened in time"
                               : "no session was opened in time; the last failure was: " + failure.text;
  }
  const auto life = lifetime_.watch();
  for (const std::uint64_t sequence : unsent_until(now)) {
    const Write* const write = writes_.find(sequence);  // the end of an earlier one may have let it go
    if (write == nullptr || write->request != RequestNumber{}) continue;
    tell(sequence, {.error = {Code::timeout, why + "; nothing was changed"}, .data = {}});
    if (life.is_over()) return;
  }
}

void Session::count_applied(std::size_t count, const net::Reply& reply) {
  if (!limit_.on_applied(count, reply.is_machine_busy)) return;
  loop_.post([this, life = lifetime_.watch()] {
    if (!life.is_over()) shed();
  });
}

// Refuses the newest writes, so that the others keep consecutive numbers.
void Session::shed() {
  const auto life = lifetime_.watch();
  for (auto unsent = unsent_until(Instant::never()); !unsent.empty(); unsent.pop_back()) {
    if (life.is_over() || writes_.size() <= limit_.window()) return;
    const Write* const write = writes_.find(unsent.back());
    if (write == nullptr || write->request != RequestNumber{} || !write->done || write->is_vital) continue;
    if (writes_.size() <= limit_.kept(write->deadline)) continue;
    tell(unsent.back(), {.error = WriteLimit::refusal(), .data = {}});
  }
}

// --- sending ---

bool Session::may_send() const {
  return state_ != SessionState::opening && !awaits_version_ && !is_over() && !was_closed_;
}

bool Session::may_share() const { return light_.group_version() >= versions::v11 && !writes_singly_; }

void Session::send_waiting() {
  if (is_send_posted_ || next_to_send_ > last_sequence_ || !may_send()) return;
  if (!may_share()) return send_now();
  is_send_posted_ = true;
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    is_send_posted_ = false;
    send_now();
  });
}

// The group keeps the answers of all writes since the oldest one without an outcome, so it accepts only a limited
// number. In a fixed order, a write takes effect only if each earlier one has, or is acknowledged or skipped: the group
// then refuses that one, if it arrives late.
void Session::send_now() {
  if (!may_send()) return;
  is_ordered_ |= options_.keeps_order && light_.group_version() >= versions::v11;
  const std::uint64_t oldest = acknowledged() + 1;
  const bool shares = may_share();
  const std::uint64_t window_of_load = limit_.window();
  Run run;
  const Write* before = nullptr;  // the last write of the run, if others may join it
  for (auto next = writes_.from(next_to_send_); next != writes_.end(); ++next) {
    const auto [sequence, write] = *next;
    const bool is_small = shares && write.command.bytes.size() <= shared_command_max;
    const std::uint64_t window = options_.keeps_order && !is_ordered_ ? 1 : is_small ? window_ : session_window;
    if (sequence - oldest >= std::min(window, window_of_load)) break;
    if (options_.keeps_order && !write.done) break;  // later writes wait for a reserved one
    next_to_send_ = sequence + 1;
    if (write.request != RequestNumber{} || !write.done) continue;
    const bool is_full = run.count == net::SessionWrites::count_max || run.bytes >= shared_bytes_max;
    if (!is_small || is_full || before == nullptr || before->is_ephemeral != write.is_ephemeral ||
        run.first + run.count != sequence) {
      send(std::exchange(run, {.first = sequence}));
    }
    ++run.count;
    run.bytes += write.command.bytes.size();
    before = is_small ? &write : nullptr;
  }
  send(run);
}

void Session::send(const Run& run) {
  if (run.count == 0) return;
  Write& first = *writes_.find(run.first);
  if (run.count == 1) return send_alone(run.first, first, /*is_in_doubt=*/false);
  auto buffer = std::make_shared_for_overwrite<char[]>(run.bytes);
  char* memory = buffer.get();
  net::SessionWrites::Commands commands{.owner = std::move(buffer), .list = {}};
  commands.list.reserve(run.count);
  Instant deadline = Instant::never();
  for (auto next = writes_.from(run.first); commands.list.size() < run.count; ++next) {
    const Write& write = (*next).second;
    commands.list.emplace_back(memory, write.command.bytes.size());
    memory += write.command.bytes.copy(memory, write.command.bytes.size());
    deadline = std::min(deadline, write.deadline);
  }
  const auto on_answer = [this, life = lifetime_.watch(), run](Repeated&& answer) {
    if (life.is_over()) return;
    answer.reply.is_early() ? on_early_results(run, std::move(answer)) : on_results(run, std::move(answer));
  };
  const RequestNumber request = light_.repeat({.body = net::SessionWrites{.group = light_.group(),
                                                                          .session = id_,
                                                                          .sequence = run.first,
                                                                          .is_ephemeral = first.is_ephemeral,
                                                                          .is_ordered = is_ordered_,
                                                                          .commands = std::move(commands)},
                                               .deadline = deadline,
                                               .refresh = refresher(),
                                               .done = on_answer,
                                               .on_early = on_answer});
  auto next = writes_.from(run.first);
  for (std::size_t left = run.count; left > 0; --left, ++next) (*next).second.request = request;
}

void Session::send_alone(std::uint64_t sequence, Write& write, bool is_in_doubt) {
  write.request = light_.repeat({.body = net::SessionWrite{.group = light_.group(),
                                                           .session = id_,
                                                           .sequence = sequence,
                                                           .acknowledged = acknowledged(),
                                                           .is_ephemeral = write.is_ephemeral,
                                                           .data = std::move(write.command),
                                                           .is_ordered = is_ordered_},
                                 .deadline = write.deadline,
                                 .refresh = refresher(),
                                 .done =
                                     [this, life = lifetime_.watch(), sequence](Repeated&& answer) {
                                       if (!life.is_over()) on_written(sequence, std::move(answer));
                                     },
                                 .is_in_doubt = is_in_doubt});
}

// Otherwise each write that has timed out or was refused would hold up the later ones until it is acknowledged. They
// would then time out too, and the writes would never catch up.
std::uint16_t Session::ended_before(std::uint64_t sequence) const {
  if (sequence <= acknowledged()) return 0;
  const std::uint64_t most = std::min<std::uint64_t>(sequence - 1 - acknowledged(), UINT16_MAX);
  std::uint16_t count = 0;
  while (count < most && !writes_.contains(sequence - 1 - count)) ++count;
  return count;
}

// Lets each attempt of a request acknowledge and skip as much as possible.
MoveOnlyFunction<void(net::RequestBody&)> Session::refresher() {
  return [this, life = lifetime_.watch()](net::RequestBody& body) {
    if (life.is_over()) return;
    const auto refresh = [this](auto& any) {
      if constexpr (requires { any.acknowledged; }) any.acknowledged = acknowledged();
      // After early results. A leader admits no write that acknowledges itself.
      if constexpr (requires { any.commands; }) any.acknowledged = std::min(any.acknowledged, any.sequence - 1);
      if constexpr (requires { any.skipped; }) any.skipped = any.is_ordered ? ended_before(any.sequence) : 0;
      if constexpr (requires { any.opening; }) any.opening = first_writes_;
    };
    std::visit(refresh, static_cast<net::AnyRequest&>(body));
  };
}

// --- answers ---

std::size_t Session::newly_applied(std::uint64_t first, std::span<const node::Settled> each) const {
  std::size_t count = 0;
  for (const node::Settled& one : each) {
    if (writes_.contains(first++) && one.index != raft::Index{}) ++count;
  }
  return count;
}

void Session::on_early_results(const Run& run, Repeated&& answer) {
  auto& [from, results] = std::get<net::EarlyResults>(answer.reply.body);
  if (from + results.each.size() > run.count) return;
  const std::size_t applied = newly_applied(run.first + from, results.each);
  count_applied(applied, answer.reply);
  const auto life = lifetime_.watch();
  if (applied > 0) on_renewed(answer.sent);
  for (std::size_t at = 0; at < results.each.size() && !life.is_over(); ++at) {
    node::Settled& one = results.each[at];
    if (one.index == raft::Index{}) continue;
    tell(run.first + from + at, {.error = {}, .data = std::move(one.result), .index = one.index.value});
  }
}

// A success without results, or an error with Data, says that the results could not be sent.
void Session::on_results(const Run& run, Repeated&& answer) {
  Error& error = answer.reply.error;
  auto* const results = error.code == Code::ok ? std::get_if<net::Results>(&answer.reply.body) : nullptr;
  const bool is_in_doubt = answer.is_in_doubt || std::holds_alternative<net::Data>(answer.reply.body) ||
                           (error.code == Code::ok && results == nullptr);
  const std::span<node::Settled> each = results == nullptr ? std::span<node::Settled>() : results->each;
  const auto is_applied = [each](std::size_t at) { return at < each.size() && each[at].index != raft::Index{}; };
  count_applied(newly_applied(run.first, each), answer.reply);
  writes_singly_ |= error.code == Code::unsupported;
  window_ = std::max<std::uint64_t>(session_window, is_applied(run.count - 1) ? results->window : 0);
  const Instant now = loop_.now();
  std::vector<std::pair<std::uint64_t, Error>> failed;
  for (std::size_t at = 0; at < run.count; ++at) {
    if (is_applied(at) || !writes_.contains(run.first + at)) continue;
    Write& write = *writes_.find(run.first + at);
    const std::string unchanged = is_in_doubt ? "" : "; nothing was changed";
    if (write.is_cancelled) {
      failed.emplace_back(run.first + at, Error{Code::cancelled, "it was cancelled" + unchanged});
    } else if (write.deadline <= now) {
      const bool is_told = is_of_time(error.code);
      failed.emplace_back(run.first + at,
                          is_told ? error : Error{Code::timeout, "it did not succeed in time" + unchanged});
    } else {
      send_alone(run.first + at, write, is_in_doubt);
    }
  }
  const auto life = lifetime_.watch();
  if (is_applied(0)) on_renewed(answer.sent);
  auto failure = failed.begin();
  for (std::size_t at = 0; at < run.count && !life.is_over(); ++at) {
    if (is_applied(at)) {
      tell(run.first + at, {.error = {}, .data = std::move(each[at].result), .index = each[at].index.value});
    } else if (failure != failed.end() && failure->first == run.first + at) {
      on_written(run.first + at, {.reply = {.error = std::move(failure++->second)}, .is_in_doubt = is_in_doubt});
    }
  }
}

// A refusal concerns only one attempt. If another attempt is in doubt, it may have applied the write, even if the
// session has ended since.
void Session::on_written(std::uint64_t sequence, Repeated&& answer) {
  Error& error = answer.reply.error;
  auto* data = std::get_if<net::Data>(&answer.reply.body);
  if (error.code == Code::ok && data == nullptr) {
    error = {Code::timeout_unknown_outcome, answer.host + " sent an invalid answer to a write"};
  }
  const auto life = lifetime_.watch();
  if (error.code == Code::ok) {
    count_applied(1, answer.reply);
    on_renewed(answer.sent);
  }
  if (error.code == Code::session_expired && !was_closed_) on_expired(error);
  if (life.is_over()) return;
  const bool is_known = error.code == Code::ok || answer.reply.cause == node::Cause::answer_is_too_large;
  if (answer.is_in_doubt && !is_known && error.code != Code::timeout_unknown_outcome) {
    error = {Code::timeout_unknown_outcome,
             "an attempt was not answered, and the write may have been applied; the last answer was: " + error.text};
  }
  if (data == nullptr) return tell(sequence, {.error = std::move(error), .data = {}});
  tell(sequence, {.error = std::move(error), .data = std::move(data->data), .index = data->index.value});
}

void Session::tell(std::uint64_t sequence, Outcome&& outcome) {
  Write* const write = writes_.find(sequence);
  if (write == nullptr) return;
  Done done = std::move(write->done);
  writes_.erase(sequence);
  send_waiting();
  if (done) done(std::move(outcome));
}

}  // namespace zraft::client
