// SPDX-License-Identifier: Apache-2.0
//
// Sends all requests of a session with AsyncClient::repeat, which finds the leader and retries. `acknowledged` is the
// sequence number before the oldest write without an outcome: earlier writes are never repeated, so the group can
// forget their answers.
#include "zraft/client/async_session.h"

#include <algorithm>
#include <utility>

#include "zraft/base/versions.h"

namespace zraft::client {
namespace {

constexpr Duration timeout_least = Duration::milliseconds(3);
constexpr Duration timeout_most = Duration::milliseconds(UINT32_MAX);
constexpr Duration attempt_least = Duration::milliseconds(50);
constexpr Duration keep_alive_pause = Duration::milliseconds(100);  // after a keep-alive that failed at once
constexpr Duration proof_timeout = Duration::milliseconds(200);      // the least that a group accepts
constexpr Duration farewell_timeout = Duration::seconds(5);

}  // namespace

std::string_view name_of(SessionState state) {
  switch (state) {
    case SessionState::opening: return "opening";
    case SessionState::connected: return "connected";
    case SessionState::suspended: return "suspended";
    case SessionState::expired: return "expired";
    case SessionState::closed: return "closed";
  }
  return "unknown";
}

Session::Session(node::Loop& loop, AsyncClient& light, SessionOptions options, Random random, OnState on_state)
    : loop_(loop),
      light_(light),
      options_(options),
      random_(random),
      on_state_(std::move(on_state)),
      last_sequence_(options.resume ? options.resume->last_sequence : 0),
      watches_(loop, light, random_.fork(), std::nullopt) {
  if (options_.resume) {
    for (const std::uint64_t sequence : options_.resume->unanswered) writes_[sequence];
  }
  options_.timeout = std::clamp(options_.timeout, timeout_least, timeout_most);
  // After close(), a watch may report the end of the session before the answer of the close arrives. Then the answer
  // decides the result.
  watches_.set_on_expired([this](const Error& why) {
    if (!was_closed_) on_expired(why);
  });
  open();
}

Session::~Session() {
  loop_.cancel(timer_);
  if (closing_) loop_.cancel(closing_->timer);
  for (auto& [sequence, write] : writes_) loop_.cancel(write.timer);
}

// --- opening ---

// The secret is the nonce, so opening with it again names the session. A wrong one opens another, which expires soon.
void Session::open() {
  net::RequestBody body;
  if (options_.resume && !options_.secret) {
    body = net::KeepAlive{.group = light_.group(), .session = options_.resume->id, .acknowledged = acknowledged()};
  } else {
    const Duration timeout = options_.resume ? proof_timeout : options_.timeout;
    const auto nonce = options_.secret.value_or(std::array{random_.next(), random_.next()});
    body = net::OpenSession{.group = light_.group(),
                            .nonce = {nonce[0], nonce[1]},
                            .session_timeout_ms = static_cast<std::uint32_t>(timeout.to_milliseconds())};
  }
  opening_ = light_.repeat({.body = std::move(body),
                            .deadline = loop_.now() + options_.open_timeout,
                            .refresh = nullptr,
                            .done = [this, life = lifetime_.watch()](Repeated answer) {
                              if (!life.is_over()) on_opened(std::move(answer));
                            }});
}

void Session::on_opened(Repeated answer) {
  Error& error = answer.reply.error;
  const auto* opened = std::get_if<net::SessionOpened>(&answer.reply.body);
  if (error.code == Code::ok && opened == nullptr && !options_.resume) {
    error = {Code::corrupt, answer.host + " sent an invalid answer to the opening of a session"};
  }
  if (error.code == Code::ok && options_.resume && std::exchange(options_.secret, std::nullopt)) {
    if (opened != nullptr && opened->session == options_.resume->id) return open();
    error = {Code::session_expired, "the session has ended, or has another secret; open a new session"};
  }
  if (error.code != Code::ok) {
    if (is_over()) return;
    if (error.code == Code::session_expired) return on_expired(error);
    // No write of the session was sent, and a session that nobody knows just expires.
    if (error.code == Code::timeout_unknown_outcome) error.code = Code::timeout;
    return end(SessionState::closed, {error.code, "the session could not be opened: " + error.text});
  }
  id_ = options_.resume ? options_.resume->id : opened->session;
  if (is_over()) {
    // close() has ended before the session was open.
    light_.repeat({.body = net::CloseSession{light_.group(), id_},
                   .deadline = loop_.now() + farewell_timeout,
                   .refresh = nullptr,
                   .done = [](const Repeated&) {}});
    return;
  }
  if (closing_) {
    loop_.cancel(std::exchange(closing_->timer, {}));
    return send_close();
  }
  state_ = SessionState::connected;
  renewed_ = answer.sent;
  next_keep_alive_ = renewed_ + interval();
  if (options_.keeps_order) ask_version();
  send_waiting();
  watches_.begin(id_);
  arm();
  if (on_state_) on_state_(state_, {});
}

// Without an answer, the writes go one at a time until the client has learned the version.
void Session::ask_version() {
  awaits_version_ = true;
  const auto done = [this, life = lifetime_.watch()](const Repeated& answer) {
    if (life.is_over()) return;
    awaits_version_ = false;
    if (const auto* status = std::get_if<net::Status>(&answer.reply.body)) light_.learn(*status);
    if (!life.is_over()) send_waiting();
  };
  light_.repeat({.body = net::GetStatus{light_.group()},
                 .deadline = loop_.now() + options_.timeout,
                 .refresh = nullptr,
                 .done = done});
}

// --- writes ---

std::uint64_t Session::acknowledged() const { return writes_.empty() ? last_sequence_ : writes_.begin()->first - 1; }

Error Session::why_over() const {
  if (is_over() && why_over_.code == Code::session_expired) return why_over_;
  return {Code::stopped, why_over_.text.empty() ? "the session is closed: open another one" : why_over_.text};
}

std::uint64_t Session::write(Bytes command, bool is_ephemeral, Instant deadline, Done done) {
  return write_shared(piece_of(std::move(command)), is_ephemeral, deadline, std::move(done));
}

std::uint64_t Session::write_shared(Piece command, bool is_ephemeral, Instant deadline, Done done) {
  if (is_over() || was_closed_) {
    refuse(why_over(), std::move(done));
    return 0;
  }
  if (writes_.size() >= options_.writes_max) {
    refuse({Code::busy, std::to_string(options_.writes_max) + " writes are in flight: wait for answers first"},
           std::move(done));
    return 0;
  }
  const std::uint64_t sequence = reserve();
  begin_write(sequence, writes_.rbegin()->second,
              {.command = std::move(command), .is_ephemeral = is_ephemeral, .deadline = deadline,
               .done = std::move(done)});
  return sequence;
}

std::uint64_t Session::reserve() {
  if (is_over() || was_closed_ || writes_.size() >= options_.writes_max) return 0;
  writes_.try_emplace(writes_.end(), ++last_sequence_);
  return last_sequence_;
}

void Session::write_as(std::uint64_t sequence, Bytes command, bool is_ephemeral, Instant deadline, Done done) {
  if (is_over() || was_closed_) return refuse(why_over(), std::move(done));
  const auto found = writes_.find(sequence);
  if (found == writes_.end() || found->second.done) {
    return refuse({Code::bad_request, "the sequence number " + std::to_string(sequence) + " is not reserved"},
                  std::move(done));
  }
  begin_write(sequence, found->second,
              {.command = piece_of(std::move(command)), .is_ephemeral = is_ephemeral, .deadline = deadline,
               .done = std::move(done)});
}

void Session::begin_write(std::uint64_t sequence, Write& write, Write&& wanted) {
  write = std::move(wanted);
  next_to_send_ = std::min(next_to_send_, sequence);
  send_waiting();
  if (!write.is_sent) write.timer = loop_.wake_at(write.deadline, [this, sequence] { on_late(sequence); });
}

// The deadline of a write has passed before it was sent.
void Session::on_late(std::uint64_t sequence) {
  writes_.at(sequence).timer = {};
  std::string why = awaits_version_ ? "no leader answered in time" : "earlier writes were not answered in time";
  if (state_ == SessionState::opening) {
    const Error failure = light_.last_failure(opening_);
    why = failure.text.empty() ? "no session was opened in time"
                               : "no session was opened in time; the last failure was: " + failure.text;
  }
  tell(sequence, {{Code::timeout, why + "; nothing was changed"}, {}});
}

// The group keeps the answers of all writes since the oldest one without an outcome, so it accepts only a limited
// number. In a fixed order, a write takes effect only if each earlier one has, or is acknowledged: the group then
// refuses that one, if it arrives late.
void Session::send_waiting() {
  if (state_ == SessionState::opening || awaits_version_ || is_over() || was_closed_) return;
  is_ordered_ |= options_.keeps_order && light_.group_version() >= versions::v11;
  const std::uint64_t last = acknowledged() + (options_.keeps_order && !is_ordered_ ? 1 : session_window);
  for (auto next = writes_.lower_bound(next_to_send_); next != writes_.end() && next->first <= last; ++next) {
    if (options_.keeps_order && !next->second.done) return;  // later writes wait for a reserved one
    next_to_send_ = next->first + 1;
    if (!next->second.is_sent && next->second.done) send(next->first, next->second);
  }
}

void Session::refuse(Error error, Done done) {
  loop_.post([error = std::move(error), done = std::move(done), life = lifetime_.watch()]() mutable {
    if (!life.is_over()) done({.error = std::move(error), .data = {}});
  });
}

void Session::send(std::uint64_t sequence, Write& write) {
  if (write.timer != node::TimerId{}) loop_.cancel(std::exchange(write.timer, {}));
  write.is_sent = true;
  const auto life = lifetime_.watch();
  write.request = light_.repeat(
      {.body = net::SessionWrite{.group = light_.group(),
                                 .session = id_,
                                 .sequence = sequence,
                                 .acknowledged = acknowledged(),
                                 .is_ephemeral = write.is_ephemeral,
                                 .data = std::move(write.command),
                                 .is_ordered = is_ordered_},
       .deadline = write.deadline,
       .refresh =
           [this, life](net::RequestBody& body) {
             if (!life.is_over()) std::get<net::SessionWrite>(body).acknowledged = acknowledged();
           },
       .done =
           [this, life, sequence](Repeated&& answer) {
             if (!life.is_over()) on_written(sequence, std::move(answer));
           }});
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
  if (error.code == Code::ok) on_renewed(answer.sent);
  if (error.code == Code::session_expired && !was_closed_) on_expired(error);
  if (life.is_over()) return;
  if (answer.is_in_doubt && error.code != Code::ok && error.code != Code::timeout_unknown_outcome) {
    error = {Code::timeout_unknown_outcome,
             "an attempt was not answered, and the write may have been applied; the last answer was: " + error.text};
  }
  if (data == nullptr) return tell(sequence, {.error = std::move(error), .data = {}});
  tell(sequence, {.error = std::move(error), .data = std::move(data->data), .index = data->index.value});
}

void Session::tell(std::uint64_t sequence, Outcome&& outcome) {
  const auto found = writes_.find(sequence);
  if (found == writes_.end()) return;
  Done done = std::move(found->second.done);
  if (found->second.timer != node::TimerId{}) loop_.cancel(found->second.timer);
  writes_.erase(found);
  send_waiting();
  if (done) done(std::move(outcome));
}

void Session::cancel_write(std::uint64_t sequence) {
  const auto found = writes_.find(sequence);
  if (found == writes_.end()) return;
  if (found->second.is_sent) return light_.cancel(found->second.request);
  Done done = std::move(found->second.done);
  loop_.cancel(found->second.timer);
  writes_.erase(found);
  send_waiting();
  if (done) refuse({Code::cancelled, "it was cancelled before it was sent"}, std::move(done));
}

RequestNumber Session::query(Bytes query, net::ReadChoice choice, Instant deadline, Done done) {
  return light_.query(std::move(query), choice, deadline,
                      [done = std::move(done), life = lifetime_.watch()](Outcome outcome) mutable {
                        if (!life.is_over()) done(std::move(outcome));
                      });
}

WatchNumber Session::watch(WatchOptions options, Instant deadline, OnEvent on_event) {
  if (!is_over() && !was_closed_) return watches_.watch(std::move(options), deadline, std::move(on_event));
  loop_.post([error = why_over(), on_event = std::move(on_event), life = lifetime_.watch()]() mutable {
    if (life.is_over()) return;
    on_event({.what = Event::What::closed, .is_last = true, .index = {}, .data = {}, .changes = {},
              .error = std::move(error)});
  });
  return {};
}

// --- keep-alives ---

void Session::keep_alive() {
  is_keeping_alive_ = true;
  const auto life = lifetime_.watch();
  light_.repeat({.body = net::KeepAlive{.group = light_.group(), .session = id_, .acknowledged = acknowledged()},
                 .deadline = loop_.now() + interval(),
                 // Short enough to try another host before the session expires.
                 .attempt_timeout = std::clamp(interval() / 2, std::min(attempt_least, light_.attempt_timeout()),
                                               light_.attempt_timeout()),
                 .refresh =
                     [this, life](net::RequestBody& body) {
                       if (!life.is_over()) std::get<net::KeepAlive>(body).acknowledged = acknowledged();
                     },
                 .done =
                     [this, life](const Repeated& answer) {
                       if (!life.is_over()) on_kept_alive(answer);
                     }});
}

void Session::on_kept_alive(const Repeated& answer) {
  is_keeping_alive_ = false;
  if (is_over() || was_closed_) return;
  if (answer.reply.error.code == Code::session_expired) return on_expired(answer.reply.error);
  if (answer.reply.error.code == Code::ok) {
    loop_.cancel(std::exchange(timer_, {}));  // it does not wait for the next keep-alive
    return on_renewed(answer.sent);
  }
  next_keep_alive_ = loop_.now() + std::min(interval() / 4, keep_alive_pause);
  arm();
}

void Session::on_renewed(Instant sent) {
  if (is_over()) return;
  renewed_ = std::max(renewed_, sent);
  next_keep_alive_ = std::max(next_keep_alive_, renewed_ + interval());
  if (timer_ == node::TimerId{}) arm();  // otherwise it rings too early, and is armed again
  // An answer to an old request does not show that the session is connected now.
  const bool is_fresh = loop_.now() < renewed_ + interval() * 4 / 3;
  if (state_ != SessionState::suspended || !is_fresh) return;
  state_ = SessionState::connected;
  arm();
  if (on_state_) on_state_(state_, {});
}

Instant Session::safe_until() const {
  const bool is_open = state_ == SessionState::connected || state_ == SessionState::suspended;
  return is_open && !was_closed_ ? renewed_ + options_.timeout : Instant{};
}

void Session::arm() {
  loop_.cancel(std::exchange(timer_, {}));
  if (is_over() || state_ == SessionState::opening) return;
  Instant next = Instant::never();
  if (!is_keeping_alive_ && !was_closed_) next = next_keep_alive_;
  if (state_ != SessionState::suspended) next = std::min(next, renewed_ + interval() * 4 / 3);
  if (next == Instant::never()) return;
  timer_ = loop_.wake_at(next, [this] {
    timer_ = {};
    on_timer();
  });
}

void Session::on_timer() {
  if (!is_keeping_alive_ && !was_closed_ && next_keep_alive_ <= loop_.now()) keep_alive();
  const bool is_silent = renewed_ + interval() * 4 / 3 <= loop_.now();
  const bool is_new = is_silent && state_ == SessionState::connected;
  if (is_new) state_ = SessionState::suspended;
  arm();
  if (is_new && on_state_) {
    on_state_(state_, {Code::timeout, "no node has confirmed the session in time: it may be lost"});
  }
}

// --- end ---

void Session::close(Instant deadline, std::move_only_function<void(Result<>)> done) {
  if (is_over() || was_closed_) {
    Result<> result;
    if (state_ == SessionState::expired) result = std::unexpected(why_over_);
    if (!is_over()) result = fail(Code::bad_request, "the session is already being closed");
    loop_.post([result = std::move(result), done = std::move(done), life = lifetime_.watch()]() mutable {
      if (!life.is_over()) done(std::move(result));
    });
    return;
  }
  was_closed_ = true;
  closing_.emplace(deadline, std::move(done), node::TimerId{});
  if (state_ != SessionState::opening) return send_close();
  closing_->timer = loop_.wake_at(deadline, [this] {
    closing_->timer = {};
    end(SessionState::closed, {Code::timeout_unknown_outcome, "the session was closed while it was being opened"});
  });
}

void Session::send_close() {
  arm();
  light_.repeat({.body = net::CloseSession{light_.group(), id_},
                 .deadline = closing_->deadline,
                 .refresh = nullptr,
                 .done = [this, life = lifetime_.watch()](const Repeated& answer) {
                   if (!life.is_over()) on_closed(answer);
                 }});
}

// session_expired after an attempt in doubt counts as success, because that attempt may have closed the session.
void Session::on_closed(const Repeated& answer) {
  const Error& error = answer.reply.error;
  const bool is_closed = error.code == Code::ok || (error.code == Code::session_expired && answer.is_in_doubt);
  if (error.code == Code::session_expired && !is_closed) return on_expired(error);
  end(SessionState::closed, is_closed ? Error{} : error);
}

void Session::on_expired(const Error& why) { end(SessionState::expired, why); }

// Ends all writes that were not sent. The others still wait for the group, which knows whether they were applied.
void Session::end(SessionState state, Error why) {
  if (is_over()) return;
  state_ = state;
  why_over_ = std::move(why);
  loop_.cancel(std::exchange(timer_, {}));
  const auto life = lifetime_.watch();
  Error told = why_over();
  const bool was_never_open = id_ == node::SessionId{} && why_over_.code != Code::ok;
  if (was_never_open) told.code = why_over_.code;
  if (told.code == Code::timeout_unknown_outcome) told.code = Code::timeout;  // no write was sent
  watches_.end_all(told);
  std::vector<std::uint64_t> waiting;
  for (const auto& [sequence, write] : writes_) {
    if (!write.is_sent) waiting.push_back(sequence);
  }
  for (const std::uint64_t sequence : waiting) {
    tell(sequence, {.error = told, .data = {}});
    if (life.is_over()) return;
  }
  tell_closed(state == SessionState::closed && why_over_.code == Code::ok ? Result<>() : std::unexpected(why_over_));
  if (!life.is_over() && on_state_) on_state_(state_, why_over_);
}

void Session::tell_closed(Result<> result) {
  if (!closing_) return;
  loop_.cancel(closing_->timer);
  auto done = std::move(closing_->done);
  closing_.reset();
  done(std::move(result));
}

}  // namespace zraft::client
