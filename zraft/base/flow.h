// SPDX-License-Identifier: Apache-2.0
//
// Identifies a caller in a FairQueue (fair_queue.h). The numbers mean nothing to the queue.
#pragma once

#include <compare>
#include <cstdint>

namespace zraft {

struct Flow {
  std::uint64_t group = 0;
  std::uint64_t caller = 0;
  std::uint8_t kind = 0;  // the kind of id in `caller`, such as that of a session or of a link
  friend auto operator<=>(const Flow&, const Flow&) = default;
};

}  // namespace zraft
