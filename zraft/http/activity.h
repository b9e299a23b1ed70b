// SPDX-License-Identifier: Apache-2.0
//
// The activity of a node in the last minutes, for the plots of the dashboard. The node keeps it, so that a page that
// is opened after an incident shows that incident.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "zraft/admin/json.h"
#include "zraft/monitoring/measurements.h"

namespace zraft::http {

class Activity {
 public:
  static constexpr Duration interval = Duration::seconds(2);
  static constexpr std::size_t samples_max = 150;

  // Adds a sample. Call it once in each `interval`. `time_ms`: Unix time. `lag`: the largest lag of a member on this
  // host, in entries (host::Host::read_lag()).
  void add(Instant now, std::int64_t time_ms, const monitoring::Measurements::Reading& measured,
           std::optional<std::uint64_t> lag);
  // Returns the samples, oldest first. A missing value is null, such as the request duration when there were no
  // requests.
  [[nodiscard]] client::Json json() const;

 private:
  struct Sample {
    std::int64_t time_ms = 0;
    double applied_per_second = 0;
    double requests_per_second = 0;  // includes requests that the node has forwarded
    // The 99th percentile of the request durations. `sync_ms` is the same percentile for disk syncs.
    std::optional<double> request_ms;
    std::optional<double> sync_ms;
    std::optional<std::uint64_t> lag;
  };

  std::deque<Sample> samples_;
  std::optional<Instant> read_at_;
  monitoring::Measurements::Reading read_;
};

}  // namespace zraft::http
