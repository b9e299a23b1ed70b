// SPDX-License-Identifier: Apache-2.0
//
// What this process uses, for the metrics of the admin port and of the etcd API.
#pragma once

#include <cstdint>

namespace zraft::monitoring {
class Metrics;
}

namespace zraft::http {

// The resource usage of this process, as the operating system reports it.
struct ProcessUsage {
  double cpu_seconds = 0;
  std::uint64_t resident_bytes = 0;
  std::uint64_t open_files = 0;
  std::uint64_t files_max = 0;
  double started_at = 0;  // seconds since 1970
};

// Reads files of /proc.
[[nodiscard]] ProcessUsage process_usage();

void add_process(monitoring::Metrics& metrics, const ProcessUsage& process);

}  // namespace zraft::http
