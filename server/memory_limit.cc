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

std::uint64_t available_memory() {
  const std::optional<std::uint64_t> bytes = bytes_in_meminfo(contents_of_file, "MemAvailable:");
  return bytes ? *bytes : usable_memory();
}

std::string mebibytes_of(std::uint64_t bytes) { return std::to_string((bytes + (1U << 20) - 1) >> 20) + " MiB"; }

}  // namespace zraft::server
