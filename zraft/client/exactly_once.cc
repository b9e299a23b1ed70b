// SPDX-License-Identifier: Apache-2.0
//
// See exactly_once.h.
#include "zraft/client/exactly_once.h"

#include <utility>

namespace zraft::client {
namespace {

bool is_over(const Session& session) {
  return session.state() == SessionState::expired || session.state() == SessionState::closed;
}

// The write was not applied because of its session, so it can be repeated in another one.
bool is_of_the_session(Code code) {
  return code == Code::session_expired || code == Code::stopped || code == Code::timeout || code == Code::all_failed;
}

}  // namespace

std::uint64_t ExactlyOnce::write(Bytes command, Instant deadline, Done done) {
  const std::uint64_t number = ++last_;
  Write write{.command = piece_of(std::move(command)), .deadline = deadline, .done = std::move(done)};
  begin(number, writes_.emplace_hint(writes_.end(), number, std::move(write))->second);
  return number;
}

void ExactlyOnce::begin(std::uint64_t number, Write& write) {
  if (session_ == nullptr || is_over(*session_)) open();
  write.session = session_.get();
  const auto done = [this, number](Outcome&& outcome) { on_written(number, std::move(outcome)); };
  write.sequence = session_->write_shared(write.command, /*is_ephemeral=*/false, write.deadline, done);
}

void ExactlyOnce::on_written(std::uint64_t number, Outcome&& outcome) {
  const auto found = writes_.find(number);
  const bool is_lost = is_over(*found->second.session) && is_of_the_session(outcome.error.code);
  if (is_lost && loop_.now() < found->second.deadline) return begin(number, found->second);
  Done done = std::move(found->second.done);
  writes_.erase(found);
  done(std::move(outcome));
}

void ExactlyOnce::cancel(std::uint64_t write) {
  const auto found = writes_.find(write);
  if (found == writes_.end()) return;
  found->second.deadline = loop_.now();  // so the write is not repeated in another session
  found->second.session->cancel_write(found->second.sequence);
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

void ExactlyOnce::open() {
  forget_session();
  session_ = std::make_unique<Session>(loop_, light_, SessionOptions{}, random_.fork());
}

void ExactlyOnce::close(Instant deadline, std::move_only_function<void()> done) {
  if (session_ == nullptr || !writes_.empty() || session_->state() != SessionState::connected) return done();
  session_->close(deadline, [done = std::move(done)](const Result<>&) mutable { done(); });
}

}  // namespace zraft::client
