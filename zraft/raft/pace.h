// SPDX-License-Identifier: Apache-2.0
//
// Whether the state machine of a member keeps up with the fastest one of its group. The leader measures this in rounds,
// as thesis 4.2.1 does for the log of a new member: a round ends when the member has applied what the fastest one had
// applied when the round began. The member keeps up while its rounds are short.
//
// Members that are equally slow all keep up, so a long command or an overload changes nothing.
#pragma once

#include <optional>

#include "zraft/base/time.h"
#include "zraft/raft/numbers.h"

namespace zraft::raft {

class Pace {
 public:
  // Records two applied indexes: `applied` is this member's, and `front` is the fastest member's. Progress is measured
  // in rounds. A round ends when this member reaches the `front` of the round's start. The member keeps up if its
  // rounds take less than `limit`.
  void note(Index applied, Index front, Instant now, Duration limit) {
    // `applied` is below `applied_` if the member has restarted.
    const bool is_in_time = began_ && now - *began_ < limit && applied_ <= applied;
    const Duration took = lag(now);
    applied_ = applied;
    if (applied < target_) {
      keeps_up_ = keeps_up_ && is_in_time;
      return;
    }
    keeps_up_ = is_in_time || front <= applied;
    was_slow_ = limit * 2 <= took;
    target_ = front;
    began_ = now;
  }

  [[nodiscard]] Index applied() const { return applied_; }
  [[nodiscard]] bool keeps_up() const { return keeps_up_; }
  // True if the member's last round of catching up took at least twice the `limit` that note() was given.
  [[nodiscard]] bool was_slow() const { return was_slow_; }
  // For how long the member has been trying to reach `target_`, an index that the fastest member had already applied.
  [[nodiscard]] Duration lag(Instant now) const { return began_ && applied_ < target_ ? now - *began_ : Duration{}; }

 private:
  Index applied_;
  Index target_;
  std::optional<Instant> began_;
  bool keeps_up_ = false;
  bool was_slow_ = false;
};

}  // namespace zraft::raft
