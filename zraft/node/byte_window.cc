// SPDX-License-Identifier: Apache-2.0
//
// See byte_window.h. While the window alone limits the rate, it doubles with each delay.
#include "zraft/node/byte_window.h"

#include <algorithm>
#include <utility>

namespace zraft::node {
namespace {

constexpr std::size_t medium_write_bytes = std::size_t{128} << 10;
constexpr double delays_in_window = 2;
constexpr Duration rate_period_min = Duration::milliseconds(20);
constexpr Duration ping_pause = Duration::milliseconds(50);
constexpr Duration ping_timeout = Duration::seconds(10);
constexpr Duration round_trip_period = Duration::seconds(5);

}  // namespace

bool ByteWindow::has_room_for(std::size_t bytes) const {
  const std::size_t windows = bytes <= small_write_bytes ? 3 : bytes <= medium_write_bytes ? 2 : 1;
  return node_.unapplied_bytes() < windows * (bytes_min + further_bytes_);
}

void ByteWindow::on_applied() {
  const Duration delay = round_trip_ + node_.shortest_write();
  const Duration period = loop_.turn_time() - counted_since_;
  if (period < std::max(delay, rate_period_min)) return;
  counted_since_ = loop_.turn_time();
  const double periods = delays_in_window * static_cast<double>(delay.ns) / static_cast<double>(period.ns);
  further_bytes_ = static_cast<std::size_t>(static_cast<double>(std::exchange(proposed_bytes_, 0)) * periods);
}

void ByteWindow::on_full() {
  const Instant sent = loop_.now();
  if (sent < next_ping_) return;
  next_ping_ = Instant::never();
  node_.ping(sent + ping_timeout, [this, life = lifetime_.watch(), sent](const Reply& reply) {
    if (life.is_over()) return;
    next_ping_ = loop_.now() + ping_pause;
    if (reply.error.code == Code::ok) note_round_trip(loop_.now() - sent);
  });
}

// Old round trips are forgotten, because the majority may now include a member that is further away.
void ByteWindow::note_round_trip(Duration time) {
  if (round_trip_ == Duration{} || round_trip_period <= loop_.now() - period_.since) {
    round_trip_ = round_trip_ == Duration{} ? time : period_.time;
    period_ = {.since = loop_.now(), .time = time};
  }
  period_.time = std::min(period_.time, time);
  round_trip_ = std::min(round_trip_, time);
}

}  // namespace zraft::node
