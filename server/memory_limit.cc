// SPDX-License-Identifier: Apache-2.0
//
// See memory_limit.h.
#include "server/memory_limit.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <sstream>

namespace zraft::server {
namespace {

// A store and its history take 5/4 of the quota, and twice as much while a member installs a snapshot. The remaining
// memory is for the log, the connections, and the allocator's overhead.
constexpr std::uint64_t quota_share = 4;
constexpr std::uint64_t log_share = 4;
constexpr std::uint64_t snapshot_interval_share = 16;
constexpr std::uint64_t uncommitted_share = 32;
// The address space for the code and the thread stacks, which use hardly any physical memory.
constexpr std::uint64_t mapped_bytes = std::uint64_t{256} << 20;
constexpr const char* own_cgroups = "/proc/self/cgroup";

std::string contents_of_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace

// A line of /proc/self/cgroup is "0::/path" in version 2, and "7:memory:/path" in version 1. The parent cgroups are
// read too: in a container, the path may be the machine's, while the root cgroup has the limit.
std::optional<std::uint64_t> limit_of_cgroups(const ReadFile& read) {
  std::optional<std::uint64_t> least;
  std::istringstream lines(read(own_cgroups));
  for (std::string number, kinds, path;
       std::getline(std::getline(std::getline(lines, number, ':'), kinds, ':'), path);) {
    if (!kinds.empty() && !("," + kinds + ",").contains(",memory,")) continue;
    for (path += '/'; !path.empty();) {
      path.resize(std::min(path.rfind('/'), path.size() - 1));
      const std::string text = kinds.empty() ? read("/sys/fs/cgroup" + path + "/memory.max")
                                             : read("/sys/fs/cgroup/memory" + path + "/memory.limit_in_bytes");
      std::uint64_t limit = 0;
      if (std::from_chars(text.data(), text.data() + text.size(), limit).ec != std::errc()) continue;  // "max"
      least = std::min(least.value_or(limit), limit);
    }
  }
  return least;
}

std::uint64_t usable_memory(int pid) {
  const auto of_process = [pid](const std::string& path) {
    return contents_of_file(pid != 0 && path == own_cgroups ? "/proc/" + std::to_string(pid) + "/cgroup" : path);
  };
  auto memory = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
  memory = std::min(memory, limit_of_cgroups(of_process).value_or(memory));
  for (const auto kind : {RLIMIT_AS, RLIMIT_DATA}) {
    rlimit limit{};
    if (::prlimit(pid, kind, nullptr, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) continue;
    memory =
        std::min<std::uint64_t>(memory, limit.rlim_cur - std::min<std::uint64_t>(mapped_bytes, limit.rlim_cur / 2));
  }
  return memory;
}

std::uint64_t available_memory() {
  std::istringstream lines(contents_of_file("/proc/meminfo"));
  std::uint64_t kibibytes = 0;
  for (std::string word; lines >> word;) {
    if (word == "MemAvailable:" && lines >> kibibytes) return kibibytes << 10;
  }
  return usable_memory();
}

std::string mebibytes_of(std::uint64_t bytes) { return std::to_string((bytes + (1U << 20) - 1) >> 20) + " MiB"; }

std::uint64_t memory_for_store(std::uint64_t bytes) { return bytes * quota_share; }

void fit_into_memory(host::Options& options, std::uint64_t memory) {
  const host::Options usual;
  options.quota_bytes = memory / quota_share;
  const auto lower = [](auto& setting, std::uint64_t by_default, std::uint64_t to) {
    if (setting == by_default) setting = std::min(by_default, to);
  };
  const std::uint64_t least = std::uint64_t{options.command_bytes_max} * 4;
  lower(options.uncommitted_bytes_max, usual.uncommitted_bytes_max, std::max(least, memory / uncommitted_share));
  lower(options.snapshots.bytes, usual.snapshots.bytes, std::max(least, memory / snapshot_interval_share));
  // If the log's size triggers no snapshots, only the operator knows how long the log gets, so its limit stays.
  if (options.snapshots.bytes == 0) return;
  const std::uint64_t needed =
      2 * (options.snapshots.bytes + options.uncommitted_bytes_max + options.log_bytes_retained);
  lower(options.log_bytes_max, usual.log_bytes_max, std::max(needed, memory / log_share));
}

}  // namespace zraft::server
