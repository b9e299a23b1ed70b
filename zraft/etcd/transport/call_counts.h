// SPDX-License-Identifier: Apache-2.0
//
// The counters that the etcd ports report in /metrics. Only the event loop of these ports reads and writes them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "zraft/etcd/group/answers.h"
#include "zraft/node/histogram.h"

namespace zraft::etcd {

// The counters of one method, for gRPC and JSON calls together.
struct CallCounts {
  static constexpr std::size_t codes = static_cast<std::size_t>(Status::Code::unauthenticated) + 1;

  std::uint64_t started = 0;
  std::array<std::uint64_t, codes> ended{};
  node::Histogram durations;
  std::uint64_t received_bytes = 0;  // size of the received gRPC messages
  std::uint64_t sent_bytes = 0;
};

// Records one call in CallCounts. Only the first end() has an effect.
class CountedCall {
 public:
  // Requires: the counts live until end().
  void begin(CallCounts& counts, Instant now) {
    counts_ = &counts;
    began_ = now;
    ++counts.started;
  }
  [[nodiscard]] bool is_running() const { return counts_ != nullptr; }
  void end(Status::Code code, Instant now) {
    CallCounts* const counts = std::exchange(counts_, nullptr);
    if (counts == nullptr) return;
    ++counts->ended.at(static_cast<std::size_t>(code));
    counts->durations.observe(now - began_);
  }

 private:
  CallCounts* counts_ = nullptr;
  Instant began_;
};

// Counts the answers to /health.
struct HealthCounts {
  std::uint64_t good = 0;
  std::uint64_t bad = 0;
};

}  // namespace zraft::etcd
