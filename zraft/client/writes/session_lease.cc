// SPDX-License-Identifier: Apache-2.0
//
// See session_lease.h. It sends its requests with AsyncClient::repeat, which finds the leader and retries.
#include "zraft/client/writes/session_lease.h"

#include <algorithm>
#include <utility>

#include "zraft/base/versions.h"

namespace zraft::client {
namespace {

constexpr Duration timeout_least = Duration::milliseconds(3);
constexpr Duration timeout_most = Duration::milliseconds(UINT32_MAX);
constexpr Duration attempt_least = Duration::milliseconds(50);
// The longest pause before a failed keep-alive is retried.
constexpr Duration keep_alive_pause = Duration::milliseconds(100);
// The session timeout for the OpenSession request that checks the secret on resuming. It is the shortest that a group
// accepts, because a request with a wrong secret opens a useless new session.
constexpr Duration proof_timeout = Duration::milliseconds(200);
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

SessionLease::SessionLease(node::Loop& loop, AsyncClient& client, Owner& owner, SessionOptions options, Random random,
                           OnSessionState on_state, Opens opens)
    : loop_(loop),
      client_(client),
      owner_(owner),
      options_(std::move(options)),
      random_(random),
      on_state_(std::move(on_state)) {
  options_.timeout = std::clamp(options_.timeout, timeout_least, timeout_most);
  opens == Opens::by_write ? open_by_write() : open();
}

SessionLease::~SessionLease() {
  loop_.cancel(timer_);
  if (closing_) loop_.cancel(closing_->timer);
}

// --- opening ---

// Opens or resumes the session. To resume with SessionOptions::secret, first checks the secret by sending it as the
// nonce of an OpenSession. The group answers a known nonce with the id of the existing session. A wrong secret opens a
// new session instead, which expires soon.
void SessionLease::open() {
  net::RequestBody body;
  if (options_.resume && !options_.secret) {
    body = net::KeepAlive{client_.group(), options_.resume->id, owner_.acknowledged()};
  } else {
    const Duration timeout = options_.resume ? proof_timeout : options_.timeout;
    const auto nonce = options_.secret.value_or(std::array{random_.next(), random_.next()});
    body = net::OpenSession{.group = client_.group(),
                            .nonce = {nonce[0], nonce[1]},
                            .session_timeout_ms = static_cast<std::uint32_t>(timeout.to_milliseconds())};
  }
  open_request_ = client_.repeat({.body = std::move(body),
                                  .deadline = loop_.now() + options_.open_timeout,
                                  .done = [this, life = lifetime_.watch()](Repeated answer) {
                                    if (!life.is_over()) on_opened(std::move(answer));
                                  }});
}

// Prepares the session so that its first write opens it. That write needs the group's version and a committed index.
// Both come from the status of the member on this host, so no request goes to another node.
void SessionLease::open_by_write() {
  const auto go_on = [this, life = lifetime_.watch()](const net::Reply& reply) {
    if (life.is_over() || is_over()) return;
    const auto* status = std::get_if<net::Status>(&reply.body);
    const net::PeerStatus* member = status == nullptr || status->peers.size() != 1 ? nullptr : &status->peers.front();
    if (member == nullptr || member->version < versions::v12 || was_closed_) return open();
    client_.learn(*status);
    id_ = {random_.next() | node::alias_bit};
    opening_ = {.after = member->commit, .timeout_ms = static_cast<std::uint32_t>(options_.timeout.to_milliseconds())};
    state_ = SessionState::connected;
    owner_.on_writable();
  };
  client_.ask(client_.own_host(), net::GetStatus{client_.group()}, loop_.now() + client_.attempt_timeout(), go_on);
}

void SessionLease::on_opened(Repeated answer) {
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
    if (error.code == Code::session_expired) return end(SessionState::expired, error);
    // Report a plain timeout. Even if the group has opened the session, no write was sent in it, and it just expires.
    if (error.code == Code::timeout_unknown_outcome) error.code = Code::timeout;
    return end(SessionState::closed, {error.code, "the session could not be opened: " + error.text});
  }
  id_ = options_.resume ? options_.resume->id : opened->session;
  if (is_over()) {
    // close() has timed out before the session was open, so close the session now.
    client_.repeat({.body = net::CloseSession{client_.group(), id_},
                    .deadline = loop_.now() + farewell_timeout,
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
  owner_.on_writable();
  arm();
  if (on_state_) on_state_(state_, {});
}

// Requests the version of the group. If no answer comes, ordered writes are sent one at a time until the client learns
// the version.
void SessionLease::ask_version() {
  awaits_version_ = true;
  const auto done = [this, life = lifetime_.watch()](const Repeated& answer) {
    if (life.is_over()) return;
    awaits_version_ = false;
    if (const auto* status = std::get_if<net::Status>(&answer.reply.body)) client_.learn(*status);
    if (!life.is_over()) owner_.on_writable();
  };
  client_.repeat({.body = net::GetStatus{client_.group()}, .deadline = loop_.now() + options_.timeout, .done = done});
}

std::string SessionLease::why_starting() const {
  if (awaits_version_) return "no leader answered in time";
  const Error failure = client_.failures_of(open_request_).last;
  return "no session was opened in time" + (failure.text.empty() ? "" : "; the last failure was: " + failure.text);
}

Error SessionLease::why_over() const {
  if (is_over() && why_over_.code == Code::session_expired) return why_over_;
  return {Code::stopped, why_over_.text.empty() ? "the session is closed: open another one" : why_over_.text};
}

// --- keep-alives ---

void SessionLease::keep_alive() {
  is_keeping_alive_ = true;
  owner_.on_keep_alive();
  const auto life = lifetime_.watch();
  client_.repeat({.body = net::KeepAlive{client_.group(), id_, owner_.acknowledged()},
                  .deadline = loop_.now() + interval(),
                  // Short enough to try another host before the session expires.
                  .attempt_timeout = std::clamp(interval() / 2, std::min(attempt_least, client_.attempt_timeout()),
                                                client_.attempt_timeout()),
                  .refresh =
                      [this, life](net::RequestBody& body) {
                        if (!life.is_over()) std::get<net::KeepAlive>(body).acknowledged = owner_.acknowledged();
                      },
                  .done =
                      [this, life](const Repeated& answer) {
                        if (!life.is_over()) on_kept_alive(answer);
                      }});
}

void SessionLease::on_kept_alive(const Repeated& answer) {
  is_keeping_alive_ = false;
  if (is_over() || was_closed_) return;
  if (answer.reply.error.code == Code::session_expired) return on_expired(answer.reply.error);
  if (answer.reply.error.code == Code::ok) {
    // Cancel the timer, so that on_renewed() sets it for the next keep-alive.
    loop_.cancel(std::exchange(timer_, {}));
    return on_renewed(answer.sent);
  }
  next_keep_alive_ = loop_.now() + std::min(interval() / 4, keep_alive_pause);
  arm();
}

void SessionLease::on_renewed(Instant sent) {
  if (is_over()) return;
  opening_.reset();
  renewed_ = std::max(renewed_, sent);
  next_keep_alive_ = std::max(next_keep_alive_, renewed_ + interval());
  // A timer that is already set can stay. It will fire too early, and on_timer() will then set it again.
  if (timer_ == node::TimerId{}) arm();
  // An answer to an old request does not show that the session is connected now.
  if (state_ != SessionState::suspended || renewed_ + interval() * 4 / 3 <= loop_.now()) return;
  state_ = SessionState::connected;
  arm();
  if (on_state_) on_state_(state_, {});
}

Instant SessionLease::safe_until() const {
  const bool is_open = state_ == SessionState::connected || state_ == SessionState::suspended;
  return is_open && !was_closed_ ? renewed_ + options_.timeout : Instant{};
}

void SessionLease::arm() {
  loop_.cancel(std::exchange(timer_, {}));
  if (is_over() || state_ == SessionState::opening || opening_) return;
  Instant next = Instant::never();
  if (!is_keeping_alive_ && !was_closed_) next = next_keep_alive_;
  if (state_ != SessionState::suspended) next = std::min(next, renewed_ + interval() * 4 / 3);
  if (next == Instant::never()) return;
  timer_ = loop_.wake_at(next, [this] {
    timer_ = {};
    on_timer();
  });
}

void SessionLease::on_timer() {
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

void SessionLease::close(Instant deadline, MoveOnlyFunction<void(Result<>)> done) {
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

void SessionLease::send_close() {
  arm();
  client_.repeat({.body = net::CloseSession{client_.group(), id_},
                  .deadline = closing_->deadline,
                  .done = [this, life = lifetime_.watch()](const Repeated& answer) {
                    if (!life.is_over()) on_closed(answer);
                  }});
}

// session_expired after an unanswered attempt counts as success, because that attempt may have closed the session.
void SessionLease::on_closed(const Repeated& answer) {
  const Error& error = answer.reply.error;
  const bool is_closed = error.code == Code::ok || (error.code == Code::session_expired && answer.is_outcome_unknown);
  if (error.code == Code::session_expired && !is_closed) return end(SessionState::expired, error);
  end(SessionState::closed, is_closed ? Error{} : error);
}

void SessionLease::on_expired(const Error& why) {
  if (!was_closed_) end(SessionState::expired, why);
}

void SessionLease::end(SessionState state, Error why) {
  if (is_over()) return;
  state_ = state;
  why_over_ = std::move(why);
  loop_.cancel(std::exchange(timer_, {}));
  const auto life = lifetime_.watch();
  Error reported = why_over();
  const bool was_never_open = id_ == node::SessionId{} && why_over_.code != Code::ok;
  if (was_never_open) reported.code = why_over_.code;
  // The error is for writes that were never sent, so their outcome is known.
  if (reported.code == Code::timeout_unknown_outcome) reported.code = Code::timeout;
  owner_.on_ended(reported);
  if (life.is_over()) return;
  if (std::optional<Closing> closing = std::exchange(closing_, std::nullopt)) {
    loop_.cancel(closing->timer);
    closing->done(why_over_.code == Code::ok ? Result<>() : std::unexpected(why_over_));
  }
  if (!life.is_over() && on_state_) on_state_(state_, why_over_);
}

}  // namespace zraft::client
