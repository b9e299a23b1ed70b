// SPDX-License-Identifier: Apache-2.0
//
// See memory_limit.h.
#include "server/memory_limit.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <fstream>
#include <sstream>
#include <string_view>

namespace zraft::server {
namespace {

// The address space for the code and the thread stacks, which use hardly any physical memory.
constexpr std::uint64_t mapped_bytes = std::uint64_t{256} << 20;
constexpr const char* own_cgroups = "/proc/self/cgroup";

std::string contents_of_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

// Returns the word after `name` in the text of a file such as memory.stat, or "" if there is none.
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

// Calls `visit` with the folder of each memory cgroup of this process, and with each parent folder. `is_old` is true
// for cgroup version 1.
//
// A line of /proc/self/cgroup is "0::/path" in version 2, and "7:memory:/path" in version 1. In a container, that path
// may be valid only on the host. The container's limit is then in the root folder, which is visited as a parent.
void visit_cgroups(const ReadFile& read, const std::function<void(const std::string& folder, bool is_old)>& visit) {
  std::istringstream lines(read(own_cgroups));
  for (std::string number, kinds, path;
       std::getline(std::getline(std::getline(lines, number, ':'), kinds, ':'), path);) {
    if (!kinds.empty() && !("," + kinds + ",").contains(",memory,")) continue;
    for (path += '/'; !path.empty();) {
      path.resize(std::min(path.rfind('/'), path.size() - 1));
      visit((kinds.empty() ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory") + path, !kinds.empty());
    }
  }
}

// Returns the memory limit of one cgroup, or UINT64_MAX if it has none. With cgroup version 1, also reads the inherited
// limit from memory.stat, because a container cannot see the cgroups above its root.
std::uint64_t limit_in(const ReadFile& read, const std::string& folder, bool is_old) {
  const std::string first = read(folder + (is_old ? "/memory.limit_in_bytes" : "/memory.max"));
  const std::string second =
      is_old ? word_after(read(folder + "/memory.stat"), "hierarchical_memory_limit") : read(folder + "/memory.high");
  return std::min(number_in(first).value_or(UINT64_MAX), number_in(second).value_or(UINT64_MAX));
}

// Returns the memory that one cgroup uses. Page cache counts only if a process has mapped it.
std::uint64_t use_in(const ReadFile& read, const std::string& folder, bool is_old) {
  const std::string stat = read(folder + "/memory.stat");
  const auto count = [&](const char* name, const char* old_name) {
    return number_in(word_after(stat, is_old ? old_name : name)).value_or(0);
  };
  const std::uint64_t cached =
      count("active_file", "total_active_file") + count("inactive_file", "total_inactive_file");
  const std::uint64_t unmapped = cached - std::min(cached, count("file_mapped", "total_mapped_file"));
  const std::uint64_t all =
      number_in(read(folder + (is_old ? "/memory.usage_in_bytes" : "/memory.current"))).value_or(0);
  return all - std::min(all, unmapped);
}

}  // namespace

// Also reads /proc/meminfo, because LXC reports a container's limit there as MemTotal.
std::optional<std::uint64_t> limit_of_cgroups(const ReadFile& read) {
  std::uint64_t least = bytes_in_meminfo(read, "MemTotal:").value_or(UINT64_MAX);
  visit_cgroups(
      read, [&](const std::string& folder, bool is_old) { least = std::min(least, limit_in(read, folder, is_old)); });
  return least == UINT64_MAX ? std::nullopt : std::optional(least);
}

std::uint64_t spare_memory(const ReadFile& read) {
  std::uint64_t least = bytes_in_meminfo(read, "MemAvailable:").value_or(UINT64_MAX);
  visit_cgroups(read, [&](const std::string& folder, bool is_old) {
    const std::uint64_t allowed = limit_in(read, folder, is_old) / 10 * 9;
    least = std::min(least, allowed - std::min(allowed, use_in(read, folder, is_old)));
  });
  return least;
}

namespace {

std::uint64_t usable_memory(int pid, const ReadFile& of_process) {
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

}  // namespace

std::uint64_t usable_memory(int pid) {
  return usable_memory(pid, [pid](const std::string& path) {
    return contents_of_file(pid != 0 && path == own_cgroups ? "/proc/" + std::to_string(pid) + "/cgroup" : path);
  });
}

std::optional<std::uint64_t> usable_memory_if_readable() {
  bool has_missed = false;
  const std::uint64_t memory = usable_memory(0, [&has_missed](const std::string& path) {
    errno = 0;
    std::string text = contents_of_file(path);
    has_missed |= errno == EMFILE || errno == ENFILE || errno == ENOMEM;
    return text;
  });
  return has_missed ? std::nullopt : std::optional(memory);
}

std::uint64_t spare_memory() { return std::min(spare_memory(contents_of_file), usable_memory()); }

std::string mebibytes_of(std::uint64_t bytes) { return std::to_string((bytes + (1U << 20) - 1) >> 20) + " MiB"; }

}  // namespace zraft::server
