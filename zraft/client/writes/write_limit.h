// SPDX-License-Identifier: Apache-2.0
//
// Tells a session when to refuse new writes, because its caller offers more than the state machine applies. The writes
// would wait longer and longer, until none ends in time.
//
// A burst may wait, and so may a fixed number of writes in flight. Overload is a backlog that needs more than
// `backlog_time_max`, and grows in three periods in a row, while the leader says that its machine is busy. From then
// on, the session takes only as many writes as it has lately got applied in that time, until it has refused none for as
// long. A group without a leader applies nothing, so an election never counts as overload.
#pragma once

#include <cstddef>

#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/node/loop.h"

namespace zraft::client {

constexpr Duration backlog_time_max = Duration::milliseconds(500);

// `backlog`: the writes of the session without an outcome.
class WriteLimit {
 public:
  // A backlog near `backlog_max` cannot grow, and counts as growing.
  WriteLimit(const node::Loop& loop, std::size_t backlog_max) : loop_(&loop), backlog_max_(backlog_max) {}

  // For callers that do not repeat a refused write: in an overload, a write may wait for half of its timeout.
  void be_patient() { is_patient_ = true; }
  // For callers that limit their writes themselves: no write is refused, and window() still keeps most of them unsent.
  void refuse_none() {
    refuses_ = false;
    is_overloaded_ = false;
  }

  // Asked before a new write. Errors: busy.
  [[nodiscard]] Result<> admit(std::size_t backlog, Instant deadline) {
    return is_overloaded_ ? admit_in_overload(backlog, deadline) : Result<>();
  }
  // `backlog` includes the `count` new writes.
  void on_begun(std::size_t backlog, std::size_t count = 1);
  // Returns true when an overload begins. The session then refuses the writes beyond kept() that it has not sent.
  bool on_applied(std::size_t count, bool is_machine_busy);
  // How many writes to send at a time. It is small while an overload may begin, because a sent write cannot be refused.
  [[nodiscard]] std::size_t window() const;
  // The backlog behind which a write is refused in an overload.
  [[nodiscard]] std::size_t kept(Instant deadline) const;
  [[nodiscard]] static Error refusal();

 private:
  struct Period {
    Instant since;
    std::size_t begun = 0;
    std::size_t applied = 0;
    std::size_t peak = 0;  // of the backlog
  };

  [[nodiscard]] Result<> admit_in_overload(std::size_t backlog, Instant deadline);
  [[nodiscard]] std::size_t applied_in(Duration time) const;

  const node::Loop* loop_;
  std::size_t backlog_max_;
  Period period_;
  Duration cost_;            // the length of the last period, for each applied write
  std::size_t highest_ = 0;  // backlog, since it has needed too long
  int growths_ = 0;          // in a row
  bool is_patient_ = false;
  bool refuses_ = true;
  bool is_machine_busy_ = false;
  bool is_overloaded_ = false;
  Instant overloaded_until_;
};

}  // namespace zraft::client
