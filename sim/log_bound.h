// SPDX-License-Identifier: Apache-2.0
//
// Checks that no member keeps the shared log of its host from shrinking, even during faults, and even if the member was
// removed, has failed, or has no majority. A log may have a few segments, and a few more for each segment's worth of
// entries that its members hold. Beyond that limit, the oldest segment must be removed before many more are written. A
// host that has failed to remove a segment is exempt until its next start (storage/segment_pool.cc).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sim/sim_host.h"

namespace zraft::sim {

class LogBound {
 public:
  explicit LogBound(const host::Options& options)
      : bytes_max_(options.max_log_size), segment_size_(options.max_segment_size) {}

  // Checks the logs of all hosts, and returns the violations. Frequent calls are cheap: it checks only every 100 ms.
  [[nodiscard]] std::vector<std::string> look(const World& world, const std::vector<std::unique_ptr<SimHost>>& hosts);

 private:
  // The time at which a log was first seen over its limit, and its oldest and newest segment at that time.
  struct Overdue {
    Instant since;
    std::uint64_t oldest = 0;
    std::uint64_t newest = 0;
  };

  [[nodiscard]] std::string look(Instant now, SimHost& host, std::size_t shard);

  const std::uint64_t bytes_max_;
  const std::uint64_t segment_size_;
  Instant next_;
  std::map<std::pair<Process, std::size_t>, Overdue> overdue_;  // by process and shard
};

}  // namespace zraft::sim
