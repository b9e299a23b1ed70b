// SPDX-License-Identifier: Apache-2.0
//
// Measures the round-trip time from a leader to a majority, with messages that do not queue behind entries. The result
// is the shortest time of the last few seconds of measurements.
//
// Runs on the loop of the node.
#pragma once

#include "zraft/node/node.h"

namespace zraft::node {

class RoundTrip {
 public:
  // Requires: the loop and the node outlive this object.
  RoundTrip(Loop& loop, Node& node) : loop_(loop), node_(node) {}

  [[nodiscard]] Duration time() const { return time_; }  // the recent round-trip time to a majority; 0 if unknown
  // Begins a measurement, unless one is in progress or has just ended.
  void measure();

 private:
  void note(Duration time);

  Loop& loop_;
  Node& node_;
  Duration time_;  // the shortest round trip since the start of the previous period of measurements
  Instant period_began_;
  Duration shortest_in_period_;
  Instant next_ping_;  // the earliest time for the next ping; never() while a ping is in flight
  Lifetime lifetime_;
};

}  // namespace zraft::node
