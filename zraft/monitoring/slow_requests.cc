// SPDX-License-Identifier: Apache-2.0
//
// See slow_requests.h.
#include "zraft/monitoring/slow_requests.h"

#include <utility>
#include <vector>

namespace zraft::monitoring {
namespace {

struct Stage {
  Instant end;
  const char* name;
};

std::vector<Stage> stages_of(const node::RequestTimes& times) {
  if (times.is_read) {
    return {{times.accepted, "waiting for a majority to confirm the leader"}, {times.ended, "in the state machine"}};
  }
  return {{times.accepted, "waiting for the log"},
          {times.accepted == Instant{} ? Instant{} : times.committed, "waiting for a majority"},
          {times.applying, "waiting for earlier commands to be applied, or for the disk of this node"},
          {times.ended, "in the state machine"}};
}

std::string ms(Duration duration) { return std::to_string(duration.to_milliseconds()) + " ms"; }

}  // namespace

std::string SlowRequests::describe(const node::RequestTimes& times) {
  if (!lines_.take(1)) {
    ++unreported_;
    return {};
  }
  std::string text = std::string(times.is_read ? "a read" : "a write") +
                     (times.is_answered ? " took " : " failed after ") + ms(times.ended - times.arrived);
  Instant last = times.arrived;
  const char* separator = ": ";
  for (const Stage& stage : stages_of(times)) {
    const bool is_reached = stage.end != Instant{};
    if (!is_reached && times.is_answered) continue;  // the time is unknown, so the next stage includes it
    const Duration took = (is_reached ? stage.end : times.ended) - last;
    if (took >= Duration::milliseconds(1)) text += std::exchange(separator, ", ") + ms(took) + " " + stage.name;
    if (!is_reached) break;
    last = stage.end;
  }
  if (const std::uint64_t others = std::exchange(unreported_, 0); others > 0) {
    text += " (" + std::to_string(others) + " other slow requests were not logged)";
  }
  return text;
}

}  // namespace zraft::monitoring
