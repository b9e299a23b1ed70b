// SPDX-License-Identifier: Apache-2.0
//
// Tracks for how long one host has reported the same total memory (Room). A memory limit may be a mistake that an
// operator corrects, or that kills the process. So a limit counts as lasting only after one process has run with it for
// `lasts_after`.
#pragma once

#include <cstdint>

#include "zraft/base/time.h"
#include "zraft/node/transport.h"

namespace zraft::node {

class RoomHistory {
 public:
  static constexpr Duration lasts_after = Duration::seconds(600);

  // Records that a node reports `total` bytes of memory. Returns `lasting` if the total has not changed for
  // `lasts_after`. Otherwise returns `reduced` if the total has fallen, or else `recent`. `run` identifies the node's
  // process; a new process must wait `lasts_after` again.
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
  // A reported total below this value is a reduction. The value is the last total that was stable for `lasts_after`, or
  // the largest total reported since then.
  std::int64_t former_ = 0;
  std::uint64_t run_ = 0;
  Instant lasts_at_;
};

}  // namespace zraft::node
