// SPDX-License-Identifier: Apache-2.0
//
// Counts durations in fixed buckets, for metrics. Only one thread may call observe(), which takes a few nanoseconds and
// needs no lock. Any thread may call read() at the same time. A reading may then lack the newest durations, or contain
// only a part of the newest one.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "zraft/base/time.h"

namespace zraft::node {

// A number that one thread increases and others read.
class Counter {
 public:
  void add(std::uint64_t count) {
    value_.store(value_.load(std::memory_order_relaxed) + count, std::memory_order_relaxed);
  }
  [[nodiscard]] std::uint64_t read() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_ = 0;
};

class Histogram {
 public:
  // The largest duration of each bucket. Longer ones are in the last bucket, which has no limit.
  static constexpr std::array<Duration, 12> limits = {
      Duration::microseconds(100), Duration::microseconds(250),   Duration::microseconds(500),
      Duration::milliseconds(1),   Duration::microseconds(2'500), Duration::milliseconds(5),
      Duration::milliseconds(10),  Duration::milliseconds(25),    Duration::milliseconds(100),
      Duration::milliseconds(500), Duration::milliseconds(2'500), Duration::seconds(10)};

  struct Reading {
    std::array<std::uint64_t, limits.size() + 1> buckets{};
    Duration sum;

    [[nodiscard]] std::uint64_t count() const {
      std::uint64_t all = 0;
      for (const std::uint64_t bucket : buckets) all += bucket;
      return all;
    }
    Reading& operator+=(const Reading& other) {
      for (std::size_t at = 0; at < buckets.size(); ++at) buckets[at] += other.buckets[at];
      sum = sum + other.sum;
      return *this;
    }
  };

  void observe(Duration duration, std::uint64_t times = 1) {
    std::size_t at = 0;
    while (at < limits.size() && limits[at] < duration) ++at;
    buckets_[at].add(times);
    if (duration.ns > 0) sum_ns_.add(static_cast<std::uint64_t>(duration.ns) * times);
  }
  [[nodiscard]] Reading read() const {
    Reading reading;
    for (std::size_t at = 0; at < buckets_.size(); ++at) reading.buckets[at] = buckets_[at].read();
    reading.sum = Duration::nanoseconds(static_cast<std::int64_t>(sum_ns_.read()));
    return reading;
  }

 private:
  std::array<Counter, limits.size() + 1> buckets_;
  Counter sum_ns_;
};

}  // namespace zraft::node
