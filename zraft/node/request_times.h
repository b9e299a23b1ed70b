// SPDX-License-Identifier: Apache-2.0
//
// When a request of a client reached each of its stages, for metrics and for the log lines about slow requests.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "zraft/base/queue.h"
#include "zraft/base/time.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

// Instant{}: the request has not reached this stage, or the time is unknown.
struct RequestTimes {
  bool is_read = false;
  bool is_answered = true;  // false: its deadline has passed, or this member has lost the leadership
  Instant arrived;
  Instant accepted;   // a write: it has a place in the log. A read: the index that it needs is known
  Instant committed;  // a write: a majority has it on disk
  Instant applying;   // a write: the state machine began with the batch that contains it
  Instant ended;
  std::size_t count = 1;  // of the writes that came together
};

// When the newest entries were committed. Remembers only a limited number of times, and then counts the newest entries
// as committed together.
class CommitTimes {
 public:
  void note(raft::Index commit, Instant now) {
    if (commit <= noted_) return;
    noted_ = commit;
    if (times_.size() == times_max) times_.pop_back();
    times_.emplace_back(commit, now);
  }
  // The time for the entry at `index`; Instant{}: it is not known.
  [[nodiscard]] Instant of(raft::Index index) const {
    const auto found = std::ranges::lower_bound(times_, index, {}, &Time::first);
    return found == times_.end() ? Instant{} : found->second;
  }
  void forget_up_to(raft::Index index) {
    while (!times_.empty() && times_.front().first <= index) times_.pop_front();
  }

 private:
  using Time = std::pair<raft::Index, Instant>;  // the last entry that was committed at this time
  static constexpr std::size_t times_max = 100;

  raft::Index noted_;
  Queue<Time> times_;
};

}  // namespace zraft::node
