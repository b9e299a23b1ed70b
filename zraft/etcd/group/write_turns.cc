// SPDX-License-Identifier: Apache-2.0
//
// See write_turns.h.
#include "zraft/etcd/group/write_turns.h"

#include <utility>

namespace zraft::etcd {

void WriteTurns::add(const Flow& flow, Write write) {
  const std::size_t bytes = write.bytes;
  waiting_.push(flow, bytes, std::move(write));
  release({});
}

// Sends the next writes, but fails those whose remaining time is less than 1.5 times `took`, the last write's latency.
// Otherwise, in an overload, every write would be applied but answered too late. The rule is skipped while nothing is
// in flight, so that the latency is measured again.
void WriteTurns::on_ended(std::size_t bytes, Duration took) {
  bytes_in_flight_ -= bytes;
  window_.on_ended(loop_.turn_time(), delay_);
  release(took * 3 / 2);
}

void WriteTurns::note_time(Duration took, raft::Term term) {
  if (std::exchange(term_, term) != term || took < delay_) delay_ = took;
}

Result<> WriteTurns::check(const Write& write, Duration time_needed) const {
  const Instant now = loop_.turn_time();
  if (*write.is_cancelled) return fail(Code::cancelled, "the caller has left");
  if (write.deadline <= now) return fail(Code::timeout, "it has waited for earlier writes; nothing was changed");
  if (write.deadline <= now + time_needed) {
    return fail(Code::busy, "it has waited too long for earlier writes, and nothing was changed: send less");
  }
  return {};
}

// Sends waiting writes while they fit into the window. If a Write::go_on callback re-enters this function through
// on_ended(), the inner call does nothing.
void WriteTurns::release(Duration time_needed) {
  if (std::exchange(is_releasing_, true)) return;
  while (!waiting_.empty() && window_.has_room_for(waiting_.front().bytes, bytes_in_flight_)) {
    Write next = waiting_.pop_front();
    const Result<> may = check(next, bytes_in_flight_ == 0 ? Duration{} : time_needed);
    if (may) {
      bytes_in_flight_ += next.bytes;
      window_.on_sent(next.bytes);
    }
    next.go_on(may);
  }
  is_releasing_ = false;
  if (waiting_.empty() || timer_ != node::TimerId{}) return;
  timer_ = loop_.wake_at(loop_.now() + sweep_interval, [this] { sweep(); });
}

void WriteTurns::sweep() {
  timer_ = {};
  const auto is_over = [this](const Write& write) { return !check(write, {}); };
  for (Write& write : waiting_.take_if(is_over)) write.go_on(check(write, {}));
  release({});
}

}  // namespace zraft::etcd
