// SPDX-License-Identifier: Apache-2.0
//
// Checks that no member keeps the log of its host from shrinking, during the faults too: not one that was removed, has
// failed, or has no majority. A log may have a few segments, and a few more for each segment of entries that its
// members hold. Beyond that, its oldest segment must go before many others are written. A host that could
// not remove a segment is exempt until its next start (storage/segment_pool.cc).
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

  // Returns the broken laws. May be called often.
  [[nodiscard]] std::vector<std::string> look(const World& world, const std::vector<std::unique_ptr<SimHost>>& hosts);

 private:
  // Since when the oldest segment of a log should have gone.
  struct Overdue {
    Instant since;
    std::uint64_t oldest = 0;
    std::uint64_t newest = 0;
  };

  [[nodiscard]] std::string look(Instant now, SimHost& host, std::size_t shard);

  const std::uint64_t bytes_max_;
  const std::uint64_t segment_size_;
  Instant next_;
  std::map<std::pair<Process, std::size_t>, Overdue> overdue_;  // by shard
};

}  // namespace zraft::sim
