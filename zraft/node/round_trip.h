// SPDX-License-Identifier: Apache-2.0
//
// Measures the time in which a leader hears from a majority, with messages that wait behind no entries. The result is
// the shortest time of the last seconds in which it has measured.
//
// Runs on the loop of the node.
#pragma once

#include "zraft/node/node.h"

namespace zraft::node {

class RoundTrip {
 public:
  // Requires: the loop and the node outlive this object.
  RoundTrip(Loop& loop, Node& node) : loop_(loop), node_(node) {}

  [[nodiscard]] Duration time() const { return time_; }  // 0: unknown
  // Begins a measurement, unless one is in progress or has just ended.
  void measure();

 private:
  void note(Duration time);

  Loop& loop_;
  Node& node_;
  Duration time_;  // the shortest of this period and the one before
  Instant period_began_;
  Duration shortest_in_period_;
  Instant next_ping_;  // never: one is in flight
  Lifetime lifetime_;
};

}  // namespace zraft::node
