// SPDX-License-Identifier: Apache-2.0
//
// See memory_limit.h.
#include "server/memory_limit.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <memory>
#include <sstream>
#include <string_view>

namespace zraft::server {
namespace {

constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;
constexpr std::uint64_t quota_share = 3;
constexpr std::uint64_t value_cache_bytes_max = 64 * mebibyte;
// The other shares are given in parts: the MiB that they have of 256. A smaller node keeps the shares of the ports.
constexpr std::uint64_t parts = 256;
constexpr std::uint64_t plenty_of_memory = 4'096 * mebibyte;  // from here on, native requests are not counted
// The address space for the code and the thread stacks, which use hardly any physical memory.
constexpr std::uint64_t mapped_bytes = std::uint64_t{256} << 20;
constexpr const char* own_cgroups = "/proc/self/cgroup";

std::string contents_of_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

// Returns the word after `name`, in a file such as memory.stat. Empty: there is none.
std::string word_after(const std::string& text, std::string_view name) {
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    if (word == name && words >> word) return word;
  }
  return {};
}

std::optional<std::uint64_t> number_in(const std::string& text) {
  std::uint64_t number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) return std::nullopt;
  return number;
}

std::optional<std::uint64_t> bytes_in_meminfo(const ReadFile& read, std::string_view name) {
  return number_in(word_after(read("/proc/meminfo"), name)).transform([](std::uint64_t kibibytes) {
    return kibibytes << 10;
  });
}

// Lowers a setting that has its default value.
template <class Number>
void lower(Number& setting, Number by_default, std::uint64_t to) {
  if (setting == by_default) setting = std::min<std::uint64_t>(by_default, to);
}

// Half of the log may pass between two snapshots. The rest is for what arrives while one is written.
void fit_log(host::Options& options, std::uint64_t log_bytes) {
  const host::Options usual;
  const std::uint64_t command = options.command_bytes_max;
  lower(options.uncommitted_bytes_max, usual.uncommitted_bytes_max, std::max(command / 2 * 3, log_bytes / 8));
  lower(options.log_bytes_retained, usual.log_bytes_retained, log_bytes / 16);
  lower(options.snapshots.bytes, usual.snapshots.bytes, std::max(4 * command, log_bytes / 2));
  // If the log's size triggers no snapshots, only the operator knows how long the log gets, so its limit stays.
  if (options.snapshots.bytes == 0) return;
  const std::uint64_t needed =
      options.snapshots.bytes / 2 * 3 + options.uncommitted_bytes_max + options.log_bytes_retained;
  lower(options.log_bytes_max, usual.log_bytes_max, std::max(needed, log_bytes));
}

}  // namespace

// A line of /proc/self/cgroup is "0::/path" in version 2, and "7:memory:/path" in version 1. The parent cgroups are
// read too: in a container, the path may be the machine's, while the root cgroup has the limit. A cgroup above
// the root of the container cannot be read. Version 1 tells its limit in memory.stat, and LXC in /proc/meminfo.
std::optional<std::uint64_t> limit_of_cgroups(const ReadFile& read) {
  std::optional<std::uint64_t> least = bytes_in_meminfo(read, "MemTotal:");
  const auto take = [&least](const std::string& text) {
    if (const auto limit = number_in(text)) least = std::min(least.value_or(*limit), *limit);  // or it is "max"
  };
  std::istringstream lines(read(own_cgroups));
  for (std::string number, kinds, path;
       std::getline(std::getline(std::getline(lines, number, ':'), kinds, ':'), path);) {
    if (!kinds.empty() && !("," + kinds + ",").contains(",memory,")) continue;
    for (path += '/'; !path.empty();) {
      path.resize(std::min(path.rfind('/'), path.size() - 1));
      if (kinds.empty()) {
        take(read("/sys/fs/cgroup" + path + "/memory.max"));
        take(read("/sys/fs/cgroup" + path + "/memory.high"));
      } else {
        take(read("/sys/fs/cgroup/memory" + path + "/memory.limit_in_bytes"));
        take(word_after(read("/sys/fs/cgroup/memory" + path + "/memory.stat"), "hierarchical_memory_limit"));
      }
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
  const std::optional<std::uint64_t> bytes = bytes_in_meminfo(contents_of_file, "MemAvailable:");
  return bytes ? *bytes : usable_memory();
}

std::string mebibytes_of(std::uint64_t bytes) { return std::to_string((bytes + (1U << 20) - 1) >> 20) + " MiB"; }

std::uint64_t memory_for_store(std::uint64_t bytes) { return bytes * quota_share; }

MemoryBudget budget_of(std::uint64_t memory) {
  const std::size_t part = std::max(memory / parts, mebibyte);
  const etcd::PortMemory usual;
  return {.memory = memory,
          .quota_bytes = memory / quota_share,
          .value_cache_bytes = std::min(memory / 32, value_cache_bytes_max),
          .log_bytes = memory / 8,
          .connections = part / (mebibyte / parts),
          .etcd = {.call_bytes = std::min(3 * part, usual.call_bytes),
                   .stream_bytes = std::min(6 * part, usual.stream_bytes),
                   .incoming_bytes = std::min(6 * part, usual.incoming_bytes),
                   .request_bytes = std::min(4 * part, usual.request_bytes),
                   .unread_bytes = std::min(3 * part, usual.unread_bytes),
                   .event_bytes = std::min(4 * part, usual.event_bytes),
                   .revision_bytes = 32 * part,
                   .sorted_bytes = std::min(3 * part, usual.sorted_bytes)},
          .admin_bytes = std::min(4 * part, http::AdminLimits().memory_bytes),
          .inbound_bytes = 6 * part,
          .request_bytes = 2 * part,
          .query_queue_bytes = 2 * part};
}

void fit_into_budget(host::EmbedOptions& options, const MemoryBudget& budget) {
  const host::EmbedOptions usual;
  host::Options& host = options.host;
  host.quota_bytes = budget.quota_bytes;
  fit_log(host, budget.log_bytes);
  lower(host.client_links_max, usual.host.client_links_max, budget.connections);
  lower(host.greeting_links_max, usual.host.greeting_links_max, budget.connections / 2);
  // The links of other nodes count too: they need room for a command, and for the chunks of two snapshots.
  const std::uint64_t least = host.command_bytes_max + 4 * mebibyte;
  const std::uint64_t inbound = std::max(least, budget.inbound_bytes / std::max<std::size_t>(options.shards, 1));
  lower(options.inbound_bytes_max, usual.inbound_bytes_max, inbound);
  lower(host.watch_queue_bytes_max, usual.host.watch_queue_bytes_max, options.inbound_bytes_max / 2);
  if (budget.memory >= plenty_of_memory) return;
  host.query_queue_bytes_max = budget.query_queue_bytes;
  host.request_memory = std::make_shared<host::Options::RequestMemory>(budget.request_bytes);
}

void fit_into_budget(etcd::PortLimits& limits, const MemoryBudget& budget) {
  limits.memory = budget.etcd;
  lower(limits.connections, etcd::PortLimits().connections, budget.connections);
}

http::AdminLimits admin_limits_of(const MemoryBudget& budget) {
  return {.connections = std::min(budget.connections, http::AdminLimits().connections),
          .memory_bytes = budget.admin_bytes};
}

}  // namespace zraft::server
