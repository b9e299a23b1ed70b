// SPDX-License-Identifier: Apache-2.0
//
// Finds the memory that zraftd may use: the least of the limits of its cgroups, its resource limits, and the memory of
// the machine.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace zraft::server {

// Returns the contents of a file, or "" if it cannot be read.
using ReadFile = std::function<std::string(const std::string& path)>;

// Returns the smallest memory limit of this process's cgroups and their parents (version 1 or 2), or nullopt if there
// is none. MemTotal in /proc/meminfo also counts as a limit. So does `memory.high`, above which the kernel throttles a
// process.
[[nodiscard]] std::optional<std::uint64_t> limit_of_cgroups(const ReadFile& read);
// Returns the memory that the process `pid` may use. 0 means this process.
[[nodiscard]] std::uint64_t usable_memory(int pid = 0);
// Like usable_memory() for this process. Returns nullopt if a lack of descriptors or memory prevented reading a file,
// because that file might have set a lower limit.
[[nodiscard]] std::optional<std::uint64_t> usable_memory_if_readable();
// Returns how much more memory this process can take without harming others: the minimum of the machine's available
// memory and of what is left in each of its cgroups. A tenth of each cgroup's limit is reserved for its other
// processes, and mapped files count as used.
[[nodiscard]] std::uint64_t spare_memory(const ReadFile& read);
[[nodiscard]] std::uint64_t spare_memory();

// Formats `bytes` for a message, rounded up to whole mebibytes: "12 MiB".
[[nodiscard]] std::string mebibytes_of(std::uint64_t bytes);

}  // namespace zraft::server
