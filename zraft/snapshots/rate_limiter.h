// SPDX-License-Identifier: Apache-2.0
//
// Limits the bytes of snapshots that a host sends in a second, over all connections together, to leave bandwidth for
// the log. It is a token bucket that may go into debt: without debt, one chunk of any size may be sent. The others wait
// until the debt is paid, and are then served in turn, so that all connections get the same share. All methods run on
// one loop.
//
// If a chunk takes longer than the timeout of the receiver, the receiver repeats its requests until its timeout has
// grown enough (snapshot_fetcher.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "zraft/base/move_only_function.h"
#include "zraft/node/loop.h"

namespace zraft::snapshots {

class RateLimiter {
 public:
  using Turn = MoveOnlyFunction<void()>;

  // 0 means no limit.
  RateLimiter(node::Loop& loop, std::uint64_t bytes_per_second);
  ~RateLimiter();
  RateLimiter(const RateLimiter&) = delete;
  RateLimiter& operator=(const RateLimiter&) = delete;

  void set(std::uint64_t bytes_per_second);
  [[nodiscard]] std::uint64_t bytes_per_second() const { return bytes_per_second_; }

  // True: `bytes` may be sent now, and are counted. False: call wait().
  [[nodiscard]] bool take(std::size_t bytes);
  // `turn` is called once, when take() may be tried again. Inside `turn`, nobody else is served first.
  void wait(Turn turn);

 private:
  void refill();
  void arm();
  void serve();

  node::Loop& loop_;
  std::uint64_t bytes_per_second_;
  std::int64_t tokens_ = 0;  // bytes; below 0: debt
  Instant filled_at_;
  std::deque<Turn> waiting_;
  bool is_serving_ = false;
  node::TimerId timer_;
};

}  // namespace zraft::snapshots
