// SPDX-License-Identifier: Apache-2.0
//
// What one run of a simulated cluster has found, and what has happened in it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "zraft/base/time.h"

namespace zraft::sim {

struct RunResult {
  std::vector<std::string> broken;  // descriptions of violated invariants; empty if the seed passed
  std::uint64_t events = 0;
  std::uint64_t faults = 0;
  std::uint64_t trace_hash = 0;
  Instant simulated;
  std::map<std::string, std::uint64_t> counts;  // number of events of each kind (I52)
};

}  // namespace zraft::sim
