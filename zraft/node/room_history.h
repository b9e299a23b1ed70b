// SPDX-License-Identifier: Apache-2.0
//
// Follows the reports of one host's room. A limit of memory may be a mistake that an operator corrects, or that kills
// the process. So it counts as lasting only when one process has lived with it for some time.
#pragma once

#include <cstdint>

#include "zraft/base/time.h"
#include "zraft/node/transport.h"

namespace zraft::node {

class RoomHistory {
 public:
  static constexpr Duration lasts_after = Duration::seconds(600);

  // Returns the age of this report. `run` identifies the process that has made it.
  Room::Age note(std::int64_t total, std::uint64_t run, Instant now) {
    if (total != total_ || run != run_) lasts_at_ = now + lasts_after;
    total_ = total;
    run_ = run;
    if (lasts_at_ <= now || former_ < total) former_ = total;
    if (lasts_at_ <= now) return Room::Age::lasting;
    return total < former_ ? Room::Age::reduced : Room::Age::recent;
  }

 private:
  std::int64_t total_ = -1;
  std::int64_t former_ = 0;  // the largest total since the last one that has lasted
  std::uint64_t run_ = 0;
  Instant lasts_at_;
};

}  // namespace zraft::node
