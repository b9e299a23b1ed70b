// SPDX-License-Identifier: Apache-2.0
//
// See process_usage.h.
#include "zraft/http/process_usage.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "zraft/http/metrics_text.h"

namespace zraft::http {
namespace {

std::uint64_t count_open_files() {
  std::error_code error;
  std::uint64_t count = 0;
  for (std::filesystem::directory_iterator at("/proc/self/fd", error), end; !error && at != end; at.increment(error)) {
    ++count;
  }
  return count;
}

// Field 22 of /proc/self/stat is the process's start in clock ticks since boot. btime in /proc/stat is the boot time.
double process_start() {
  std::ifstream self("/proc/self/stat");
  std::string text((std::istreambuf_iterator<char>(self)), {});
  std::istringstream fields(text.substr(std::min(text.size(), text.rfind(')') + 1)));
  std::string field;
  for (int number = 3; number <= 22; ++number) fields >> field;
  std::ifstream system("/proc/stat");
  double boot = 0;
  for (std::string name; system >> name;) {
    if (name == "btime" && system >> boot) break;
  }
  return boot + std::strtod(field.c_str(), nullptr) / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

}  // namespace

ProcessUsage process_usage() {
  ProcessUsage found;
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  found.cpu_seconds = seconds(used.ru_utime) + seconds(used.ru_stime);
  std::ifstream memory("/proc/self/statm");
  std::uint64_t pages = 0;
  memory >> pages >> pages;
  found.resident_bytes = pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  found.open_files = count_open_files();
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  found.files_max = limit.rlim_cur;
  found.started_at = process_start();
  return found;
}

void add_process(Metrics& metrics, const ProcessUsage& process) {
  metrics.begin("process_cpu_seconds_total", "counter", "CPU time of this process.");
  metrics.sample({}, process.cpu_seconds);
  metrics.begin("process_resident_memory_bytes", "gauge", "Resident memory of this process.");
  metrics.sample({}, process.resident_bytes);
  metrics.begin("process_open_fds", "gauge", "Open file descriptors.");
  metrics.sample({}, process.open_files);
  metrics.begin("process_max_fds", "gauge", "Maximum number of open file descriptors.");
  metrics.sample({}, process.files_max);
  metrics.begin("process_start_time_seconds", "gauge", "Start of this process, in seconds since 1970.");
  metrics.sample({}, process.started_at);
}

}  // namespace zraft::http
