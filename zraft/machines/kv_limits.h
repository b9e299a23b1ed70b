// SPDX-License-Identifier: Apache-2.0
//
// Limits of the built-in key-value stores. Each host has its own. They apply to new commands only.
#pragma once

#include <cstddef>
#include <cstdint>

#include "zraft/base/result.h"

namespace zraft::machines {

struct KvLimits {
  std::size_t key_bytes_max = std::size_t{64} << 10;   // size of a key; beyond: too_large
  std::size_t value_bytes_max = std::size_t{1} << 20;  // size of a value; beyond: too_large
  // Size of one page of a scan, encoded. A single item may be larger, because a page contains at least one item.
  std::size_t page_bytes_max = std::size_t{1} << 20;
  // A request that may pass more keys runs beside the loop of the host. This many take a few milliseconds.
  std::size_t steps_on_loop_max = 20'000;
  // The backend `memory` cuts its snapshots into files of about this size, which later snapshots share.
  std::size_t snapshot_part_bytes = std::size_t{64} << 20;
  std::size_t operations_max = SIZE_MAX;  // conditions and writes of a kv::Transaction; beyond: too_large
  // As a leader, the backend `memory` records every five minutes how much time the leases have used since their last
  // renewal. A later leader gives them only the rest.
  bool has_lease_checkpoints = false;

  // Errors: bad_request; the text names a limit that is 0, or larger than an entry of the log.
  [[nodiscard]] Result<> valid() const;
};

}  // namespace zraft::machines
