// SPDX-License-Identifier: Apache-2.0
//
// Decides when a session refuses new writes because its caller sends more than the state machine can apply. Without a
// limit, the writes would wait longer and longer, until all of them time out.
//
// Neither a burst nor a fixed number of writes in flight counts as overload. An overload begins when the backlog needs
// more than `backlog_time_max` and grows in three periods in a row, while the leader reports that its state machine is
// busy. The session then accepts only as many writes as the group has recently applied in `backlog_time_max`. The
// overload ends after `backlog_time_max` without a refusal. A group without a leader applies nothing, so an election
// never counts as overload.
#pragma once

#include <cstddef>

#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/node/loop.h"

namespace zraft::client {

constexpr Duration backlog_time_max = Duration::milliseconds(500);

// In all functions, `backlog` is the number of the session's writes that have no outcome yet.
class WriteLimit {
 public:
  // `backlog_max` is the largest possible backlog. An overload is normally detected by a growing backlog. A backlog
  // near `backlog_max` has no room to grow, so it is treated as if it were growing.
  WriteLimit(const node::Loop& loop, std::size_t backlog_max) : loop_(&loop), backlog_max_(backlog_max) {}

  // Lets a write wait for up to half of its timeout in an overload. Meant for callers that do not retry a refused
  // write.
  void be_patient() { is_patient_ = true; }
  // Turns off all refusals, for callers that limit their writes themselves. window() still limits the writes in flight.
  void refuse_none() {
    refuses_ = false;
    is_overloaded_ = false;
  }

  // Call before each new write. Errors: busy, if the write must be refused.
  [[nodiscard]] Result<> admit(std::size_t backlog, Instant deadline) {
    return is_overloaded_ ? admit_in_overload(backlog, deadline) : Result<>();
  }
  // Call when `count` new writes begin. `backlog` includes them.
  void on_begun(std::size_t backlog, std::size_t count = 1);
  // Call when `count` writes were applied. Returns true when an overload begins. The caller must then refuse unsent
  // writes until the backlog is no larger than kept().
  bool on_applied(std::size_t count, bool is_machine_busy);
  // Returns how many writes may be in flight. There is a limit only during an overload, or while the backlog grows
  // towards one. The limit keeps writes unsent, because only an unsent write can be refused.
  [[nodiscard]] std::size_t window() const;
  // Returns the size of the backlog at which a write with this deadline is refused in an overload.
  [[nodiscard]] std::size_t kept(Instant deadline) const;
  [[nodiscard]] static Error refusal();

 private:
  struct Period {
    Instant since;
    std::size_t begun = 0;
    std::size_t applied = 0;
    std::size_t peak = 0;  // the largest backlog in this period
  };

  [[nodiscard]] Result<> admit_in_overload(std::size_t backlog, Instant deadline);
  [[nodiscard]] std::size_t applied_in(Duration time) const;

  const node::Loop* loop_;
  std::size_t backlog_max_;
  Period period_;
  Duration cost_;  // the average time per applied write in the last period
  // The largest backlog since the state machine fell behind by more than backlog_time_max; 0 if it is not behind.
  std::size_t highest_ = 0;
  // The number of consecutive periods in which the backlog grew and needed more than backlog_time_max to apply.
  int growths_ = 0;
  bool is_patient_ = false;
  bool refuses_ = true;
  bool is_machine_busy_ = false;
  bool is_overloaded_ = false;
  Instant overloaded_until_;
};

}  // namespace zraft::client
