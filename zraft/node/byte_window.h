// SPDX-License-Identifier: Apache-2.0
//
// Limits the bytes of writes in a first-in, first-out pipeline, such as the log. A small write waits for all bytes
// before it. The window is therefore only as large as it must be to keep disks and links busy: `bytes_min`, plus what
// passes through the pipeline in two *delays*. While the window alone limits the rate, it doubles with each delay.
//
// A delay is the latency that even the smallest write has. The owner must not measure it on writes that have waited in
// the pipeline, because their latency grows with the window.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "zraft/base/time.h"

namespace zraft::node {

class ByteWindow {
 public:
  static constexpr std::size_t bytes_min = std::size_t{5} << 19;
  static constexpr std::size_t small_write_bytes = std::size_t{4} << 10;

  // True if a write of `bytes` may be sent now. A large write may be sent while less than one window is in flight, not
  // counting the write itself. The limit is two windows for a medium write and three for a small one, so that smaller
  // writes need not wait for a larger write to complete.
  [[nodiscard]] bool has_room_for(std::size_t bytes, std::size_t bytes_in_flight) const {
    const std::size_t windows = bytes <= small_write_bytes ? 3 : bytes <= medium_write_bytes ? 2 : 1;
    return bytes_in_flight < windows * (bytes_min + further_bytes_);
  }

  void on_sent(std::size_t bytes) { sent_bytes_ += bytes; }
  // Call when writes have completed. Resizes the window to the measured rate. `delay`: the latency that even the
  // smallest write has.
  void on_ended(Instant now, Duration delay) {
    const Duration period = now - counted_since_;
    if (period < std::max(delay, period_min)) return;
    counted_since_ = now;
    const double periods = 2 * static_cast<double>(delay.ns) / static_cast<double>(period.ns);
    further_bytes_ = static_cast<std::size_t>(static_cast<double>(std::exchange(sent_bytes_, 0)) * periods);
  }

 private:
  static constexpr std::size_t medium_write_bytes = std::size_t{128} << 10;
  // The minimum time over which the rate is measured.
  static constexpr Duration period_min = Duration::milliseconds(20);

  std::size_t further_bytes_ = 0;  // the size of the window beyond bytes_min
  std::size_t sent_bytes_ = 0;     // the bytes sent since `counted_since_`
  Instant counted_since_;
};

}  // namespace zraft::node
