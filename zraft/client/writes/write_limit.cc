// SPDX-License-Identifier: Apache-2.0
//
// See write_limit.h. A period of measurement ends only in on_applied(), so each period has at least one applied write.
#include "zraft/client/writes/write_limit.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace zraft::client {
namespace {

constexpr Duration limit_period_min = Duration::milliseconds(150);
constexpr int growths_of_overload = 3;
// Even an overload allows two writes: one that is being applied, and one in transit.
constexpr std::size_t backlog_min = 2;

}  // namespace

void WriteLimit::on_begun(std::size_t backlog, std::size_t count) {
  if (backlog == count && !is_overloaded_) {
    period_ = {.since = loop_->turn_time()};
    highest_ = 0;
    growths_ = 0;
  }
  period_.begun += count;
  period_.peak = std::max(period_.peak, backlog);
}

bool WriteLimit::on_applied(std::size_t count, bool is_machine_busy) {
  if (count == 0) return false;
  is_machine_busy_ = is_machine_busy;
  period_.applied += count;
  const Instant now = loop_->turn_time();
  if (now - period_.since < limit_period_min) return false;
  cost_ = (now - period_.since) / static_cast<std::int64_t>(period_.applied);
  const bool is_behind = is_machine_busy && period_.peak > applied_in(backlog_time_max);
  const bool grows =
      period_.peak > highest_ || period_.begun > 2 * period_.applied || period_.peak > backlog_max_ / 8 * 7;
  growths_ = is_behind && grows ? std::min(growths_ + 1, growths_of_overload) : 0;
  highest_ = is_behind ? std::max(highest_, period_.peak) : 0;
  period_ = {.since = now};
  if (growths_ < growths_of_overload || !refuses_) return false;
  growths_ = 0;
  overloaded_until_ = now + backlog_time_max;
  return !std::exchange(is_overloaded_, true);
}

std::size_t WriteLimit::window() const {
  return growths_ > 0 || is_overloaded_ ? applied_in(backlog_time_max) : SIZE_MAX;
}

std::size_t WriteLimit::kept(Instant deadline) const {
  const Duration half = (deadline - loop_->now()) / 2;
  return applied_in(is_patient_ ? half : std::min(backlog_time_max, half));
}

Error WriteLimit::refusal() {
  return {Code::busy, "writes arrive faster than the state machine applies them: send less; nothing was changed"};
}

// A refusal prolongs the overload only while the state machine is busy. If the writes are slow for another reason,
// refusing them does not help.
Result<> WriteLimit::admit_in_overload(std::size_t backlog, Instant deadline) {
  const Instant now = loop_->now();
  is_overloaded_ = now < overloaded_until_;
  if (!is_overloaded_ || backlog < kept(deadline)) return {};
  if (is_machine_busy_) overloaded_until_ = now + backlog_time_max;
  return std::unexpected(refusal());
}

std::size_t WriteLimit::applied_in(Duration time) const {
  const std::int64_t count = std::max<std::int64_t>(time.ns, 0) / std::max<std::int64_t>(cost_.ns, 1);
  return std::max(static_cast<std::size_t>(count), backlog_min);
}

}  // namespace zraft::client
