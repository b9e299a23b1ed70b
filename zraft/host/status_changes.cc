// SPDX-License-Identifier: Apache-2.0
//
// See status_changes.h.
#include "zraft/host/status_changes.h"

#include <algorithm>
#include <utility>

namespace zraft::host {
namespace {

// A request keeps waiting even if its connection closes. So the number of waiters and their waiting time are limited.
constexpr std::size_t status_waiters_max = 10'000;
constexpr Duration status_wait_max = Duration::seconds(60);

node::Reply reply_with(raft::Index stamp) { return {.error = {}, .data = {}, .leader = {}, .index = stamp}; }

}  // namespace

void StatusChanges::await(raft::Index seen, Instant deadline, node::Done done) {
  if (seen != stamp_) return done(reply_with(stamp_));
  if (waiting_.size() >= status_waiters_max) {
    return done({.error = {Code::busy, "too many requests wait for the status; try again"}, .data = {}, .leader = {}});
  }
  const Instant until = loop_.now() + std::min((deadline - loop_.now()) / 2, status_wait_max);
  const node::TimerId timer =
      loop_.wake_at(until, [this, number = ++last_] { waiting_.extract(number).mapped().done(reply_with(stamp_)); });
  waiting_.emplace(last_, Waiting{timer, std::move(done)});
}

void StatusChanges::on_changed() {
  stamp_.value = std::max(stamp_.value + 1, static_cast<std::uint64_t>(loop_.now().ns));
  for (auto& [number, one] : std::exchange(waiting_, {})) {
    loop_.cancel(one.timer);
    one.done(reply_with(stamp_));
  }
}

}  // namespace zraft::host
