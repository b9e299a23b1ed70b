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

  // Records that a node reports `total` bytes as its total memory. Returns whether this total has been stable for
  // `lasts_after`, is a recent reduction, or is just recent. `run` identifies the node's process, so a restart begins
  // the wait again.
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
  // The total with which a report is compared to detect a reduction: the last total that was stable for `lasts_after`,
  // or the largest total reported since then.
  std::int64_t former_ = 0;
  std::uint64_t run_ = 0;
  Instant lasts_at_;
};

}  // namespace zraft::node
