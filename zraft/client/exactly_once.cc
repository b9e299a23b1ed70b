// SPDX-License-Identifier: Apache-2.0
//
// See exactly_once.h.
#include "zraft/client/exactly_once.h"

#include <algorithm>
#include <utility>

namespace zraft::client {
namespace {

constexpr Duration rest_timeout = Duration::seconds(5);
constexpr std::int64_t attempts_in_session = 10;  // so that it outlasts a request, also with a long election timeout

bool is_over(const Session& session) {
  return session.state() == SessionState::expired || session.state() == SessionState::closed;
}

// The write was not applied because of its session, so it can be repeated in another one.
bool is_of_the_session(Code code) {
  return code == Code::session_expired || code == Code::stopped || code == Code::timeout || code == Code::all_failed;
}

}  // namespace

std::uint64_t ExactlyOnce::write(Bytes command, Instant deadline, Done done) {
  Result<> admitted = admit(deadline);
  if (admitted) return write_shared(piece_of(std::move(command)), deadline, std::move(done));
  loop_.post([error = std::move(admitted.error()), done = std::move(done), life = lifetime_.watch()]() mutable {
    if (!life.is_over()) done({.error = std::move(error), .data = {}});
  });
  return ++last_;
}

std::uint64_t ExactlyOnce::write_shared(Piece command, Instant deadline, Done done, bool is_vital) {
  const std::uint64_t number = ++last_;
  begin(number, writes_.insert(number, std::move(command), deadline, std::move(done), is_vital));
  return number;
}

// In a fixed order, a new session must wait for the writes of the old one, because they may have to be repeated first.
void ExactlyOnce::begin(std::uint64_t number, Write& write) {
  if (keeps_order_ && (has_waiting_ || (session_ != nullptr && is_over(*session_) && session_->under_way() > 0))) {
    has_waiting_ = true;
    write.session = nullptr;
    loop_.wake_at(write.deadline, [this, number, life = lifetime_.watch()] {
      if (life.is_over() || !writes_.contains(number) || writes_.find(number)->session != nullptr) return;
      tell(number, {.error = {Code::timeout, "no session was opened in time; nothing was changed"}, .data = {}});
    });
    return begin_waiting();
  }
  if (session_ == nullptr || is_over(*session_)) open();
  write.session = session_.get();
  const auto done = [this, number](Outcome&& outcome) { on_written(number, std::move(outcome)); };
  write.sequence = session_->write_shared(write.command, /*is_ephemeral=*/false, write.deadline, done, write.is_vital);
}

void ExactlyOnce::begin_waiting() {
  if (!has_waiting_ || (session_ != nullptr && session_->under_way() > 0)) return;
  has_waiting_ = false;
  for (auto [number, write] : writes_) {
    if (write.session == nullptr) begin(number, write);
  }
}

void ExactlyOnce::on_written(std::uint64_t number, Outcome&& outcome) {
  Write& write = *writes_.find(number);
  const bool is_lost = is_of_the_session(outcome.error.code) && is_over(*write.session);
  if (is_lost && loop_.now() < write.deadline) return begin(number, write);
  if (outcome.error.code == Code::session_expired) {
    outcome.error = {Code::timeout, "it did not succeed in time; nothing was changed"};
  }
  if (outcome.error.code == Code::timeout_unknown_outcome) unknown_ = std::max(unknown_, number);
  if (outcome.error.code == Code::ok && number > unknown_) unknown_ = 0;
  begin_waiting();
  tell(number, std::move(outcome));
}

void ExactlyOnce::tell(std::uint64_t number, Outcome&& outcome) {
  Done done = std::move(writes_.find(number)->done);
  writes_.erase(number);
  done(std::move(outcome));
}

void ExactlyOnce::cancel(std::uint64_t write) {
  Write* const found = writes_.find(write);
  if (found == nullptr) return;
  found->deadline = loop_.now();  // so the write is not repeated in another session
  if (found->session != nullptr) return found->session->cancel_write(found->sequence);
  loop_.post([done = std::move(found->done), life = lifetime_.watch()]() mutable {
    if (!life.is_over()) done({.error = {Code::cancelled, "it was cancelled before it was sent"}, .data = {}});
  });
  writes_.erase(write);
}

bool ExactlyOnce::may_be_applied(std::uint64_t write) const {
  const Write* const found = writes_.find(write);
  return found == nullptr || (found->session != nullptr && found->session->may_be_applied(found->sequence));
}

// The request to close may be lost, and a write of the old session could then take effect after those of the next.
void ExactlyOnce::rest() {
  if (session_ == nullptr || !writes_.empty() || (keeps_order_ && unknown_ != 0)) return;
  session_->close(loop_.now() + rest_timeout, [](const Result<>&) {});
  writes_.shrink();
  forget_session();
}

// A session must not be destroyed in its own callback, so old sessions are destroyed later.
void ExactlyOnce::forget_session() {
  if (session_ == nullptr) return;
  former_.push_back(std::move(session_));
  loop_.post([this, life = lifetime_.watch()] {
    if (life.is_over()) return;
    std::erase_if(former_, [](const auto& session) { return session->under_way() == 0; });
  });
}

// The group may refuse to let a write open the session, if the member at home lags.
void ExactlyOnce::open() {
  const bool is_inside = !light_.home().empty();
  const bool was_refused = session_ != nullptr && session_->is_unconfirmed();
  forget_session();
  SessionOptions options{.keeps_order = keeps_order_};
  if (is_inside) options.timeout = std::max(options.timeout, light_.attempt_timeout() * attempts_in_session);
  session_ =
      std::make_unique<Session>(loop_, light_, options, random_.fork(), nullptr,
                                is_inside && !was_refused ? Session::Opens::by_write : Session::Opens::by_request);
  if (is_patient_) session_->be_patient();
}

void ExactlyOnce::close(Instant deadline, MoveOnlyFunction<void()> done) {
  if (session_ == nullptr || !writes_.empty() || session_->state() != SessionState::connected) return done();
  session_->close(deadline, [done = std::move(done)](const Result<>&) mutable { done(); });
}

}  // namespace zraft::client
