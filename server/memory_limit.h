// SPDX-License-Identifier: Apache-2.0
//
// Fits zraftd into the memory that it may use: the least of the limits of its cgroups, its resource limits, and the
// memory of the machine.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "zraft/host/options.h"

namespace zraft::server {

// Returns the contents of a file, or nothing if it cannot be read.
using ReadFile = std::function<std::string(const std::string& path)>;

// The least limit of the cgroups of this process and their parents, in version 1 or 2. Empty: there is none.
[[nodiscard]] std::optional<std::uint64_t> limit_of_cgroups(const ReadFile& read);
// Of the process with this id; 0: of this one.
[[nodiscard]] std::uint64_t usable_memory(int pid = 0);
// What the machine could give a process now, without swapping.
[[nodiscard]] std::uint64_t available_memory();

// Sets the quota of the stores, and lowers those limits of the log that have their default value and are too large.
void fit_into_memory(host::Options& options, std::uint64_t memory);

// Returns the memory that fit_into_memory() needs to allow a store of `bytes`.
[[nodiscard]] std::uint64_t memory_for_store(std::uint64_t bytes);

// For messages, rounded up: "12 MiB".
[[nodiscard]] std::string mebibytes_of(std::uint64_t bytes);

}  // namespace zraft::server
