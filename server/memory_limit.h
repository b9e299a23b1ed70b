// SPDX-License-Identifier: Apache-2.0
//
// Fits zraftd into the memory that it may use: the least of the limits of its cgroups, its resource limits, and the
// memory of the machine. Every limit that depends on that memory is a share of one budget, which is computed here.
// docs/zraftd.md has the sum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "zraft/etcd/port_limits.h"
#include "zraft/host/embed.h"
#include "zraft/http/admin_limits.h"

namespace zraft::server {

// Returns the contents of a file, or nothing if it cannot be read.
using ReadFile = std::function<std::string(const std::string& path)>;

// The least limit of the cgroups of this process and their parents, in version 1 or 2. `memory.high` counts too,
// because the kernel stalls a process above it, and so does the memory that the machine seems to have. Empty: none.
[[nodiscard]] std::optional<std::uint64_t> limit_of_cgroups(const ReadFile& read);
// Of the process with this id; 0: of this one.
[[nodiscard]] std::uint64_t usable_memory(int pid = 0);
// What the machine could give a process now, without swapping.
[[nodiscard]] std::uint64_t available_memory();

// The shares of a node's memory, in bytes. With plenty of memory, a share of a port stops at its default.
struct MemoryBudget {
  std::uint64_t memory = 0;             // all of it
  std::uint64_t quota_bytes = 0;        // see host::Options
  std::uint64_t value_cache_bytes = 0;  // for values that were read from the disk
  std::uint64_t log_bytes = 0;          // of one group; its values that no snapshot holds may take as much again
  std::size_t connections = 0;          // of the etcd port, of the admin port, and of the native port, each
  etcd::PortMemory etcd = {};
  std::size_t admin_bytes = 0;
  std::size_t inbound_bytes = 0;  // of the native port, like the next two
  std::size_t request_bytes = 0;
  std::size_t query_queue_bytes = 0;
};
[[nodiscard]] MemoryBudget budget_of(std::uint64_t memory);

// Sets the quota of the stores, and lowers those limits that have their default value and exceed their share.
void fit_into_budget(host::EmbedOptions& options, const MemoryBudget& budget);
void fit_into_budget(etcd::PortLimits& limits, const MemoryBudget& budget);
[[nodiscard]] http::AdminLimits admin_limits_of(const MemoryBudget& budget);

// Returns the memory that budget_of() needs to allow a store of `bytes`.
[[nodiscard]] std::uint64_t memory_for_store(std::uint64_t bytes);

// For messages, rounded up: "12 MiB".
[[nodiscard]] std::string mebibytes_of(std::uint64_t bytes);

}  // namespace zraft::server
