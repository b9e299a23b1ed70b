// SPDX-License-Identifier: Apache-2.0
//
// How many bytes of unapplied entries a leader keeps in its log. Entries are stored, sent and applied in their order,
// so a small write waits for all of them. The window is therefore only as large as it must be to keep disks and links
// busy: `bytes_min`, plus what the group gets through in two *delays*.
//
// A delay is the time that a write needs however small it is: a round trip to a majority, and a durable write. The
// window does not take it from the writes themselves, whose time grows with the window.
//
// Runs on the loop of the node.
#pragma once

#include <cstddef>

#include "zraft/node/node.h"

namespace zraft::node {

class ByteWindow {
 public:
  static constexpr std::size_t bytes_min = std::size_t{5} << 19;
  static constexpr std::size_t small_write_bytes = std::size_t{4} << 10;

  // Requires: the loop and the node outlive this object.
  ByteWindow(Loop& loop, Node& node) : loop_(loop), node_(node) {}

  // Whether a write of this size may enter the log now. The last one may exceed the window. Smaller writes may fill
  // it two or three times, so that they need not wait until a larger one has left.
  [[nodiscard]] bool has_room_for(std::size_t bytes) const;
  void on_proposed(std::size_t bytes) { proposed_bytes_ += bytes; }
  void on_applied();
  // Call when a write has to wait. Only then does the window measure the round trip.
  void on_full();

 private:
  // The shortest round trip of a period.
  struct Shortest {
    Instant since;
    Duration time;
  };

  void note_round_trip(Duration time);

  Loop& loop_;
  Node& node_;
  std::size_t further_bytes_ = 0;   // beyond bytes_min
  std::size_t proposed_bytes_ = 0;  // since `counted_since_`
  Instant counted_since_;
  Duration round_trip_;  // the shortest of this period and the one before; 0: unknown
  Shortest period_;
  Instant next_ping_;  // never: one is in flight
  Lifetime lifetime_;
};

}  // namespace zraft::node
