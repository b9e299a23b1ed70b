// SPDX-License-Identifier: Apache-2.0
//
// See round_trip.h.
#include "zraft/node/round_trip.h"

#include <algorithm>

namespace zraft::node {
namespace {

constexpr Duration ping_pause = Duration::milliseconds(50);
constexpr Duration ping_timeout = Duration::seconds(10);
constexpr Duration round_trip_period = Duration::seconds(5);

}  // namespace

void RoundTrip::measure() {
  const Instant sent = loop_.now();
  if (sent < next_ping_) return;
  next_ping_ = Instant::never();
  node_.ping(sent + ping_timeout, [this, life = lifetime_.watch(), sent](const Reply& reply) {
    if (life.is_over()) return;
    next_ping_ = loop_.now() + ping_pause;
    if (reply.error.code == Code::ok) note(loop_.now() - sent);
  });
}

// Records a measured round trip. time() is the minimum of the current and the previous `round_trip_period`. Older
// measurements are dropped, because the round trip to a majority may have become longer.
void RoundTrip::note(Duration time) {
  if (time_ == Duration{} || round_trip_period <= loop_.now() - period_began_) {
    time_ = time_ == Duration{} ? time : shortest_in_period_;
    period_began_ = loop_.now();
    shortest_in_period_ = time;
  }
  shortest_in_period_ = std::min(shortest_in_period_, time);
  time_ = std::min(time_, time);
}

}  // namespace zraft::node
