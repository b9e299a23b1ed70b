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

// Returns the contents of a file, or nothing if it cannot be read.
using ReadFile = std::function<std::string(const std::string& path)>;

// The least limit of the cgroups of this process and their parents, in version 1 or 2. `memory.high` counts too,
// because the kernel stalls a process above it, and so does the memory that the machine seems to have. Empty: none.
[[nodiscard]] std::optional<std::uint64_t> limit_of_cgroups(const ReadFile& read);
// Of the process with this id; 0: of this one.
[[nodiscard]] std::uint64_t usable_memory(int pid = 0);
// The same for this process. Empty: it has no free descriptor, so that a limit could be missed.
[[nodiscard]] std::optional<std::uint64_t> usable_memory_if_readable();
// What this process could still take without harm to others: the least of what the machine has available, and of what
// is left in each of its cgroups. A tenth of a cgroup stays free for its other processes, and so do mapped files.
[[nodiscard]] std::uint64_t spare_memory(const ReadFile& read);
[[nodiscard]] std::uint64_t spare_memory();

// For messages, rounded up: "12 MiB".
[[nodiscard]] std::string mebibytes_of(std::uint64_t bytes);

}  // namespace zraft::server
