// SPDX-License-Identifier: Apache-2.0
//
// Asks the processor to load memory that is needed soon. Prefetching loads many cache lines in parallel, whereas
// ordinary reads wait for one line after the other.
#pragma once

#include <cstddef>

namespace zraft {

// The address need not be valid. Always inlined, because GCC 12 drops calls of functions that only prefetch.
[[gnu::always_inline]] inline void prefetch(const void* begin, std::size_t size) {
  constexpr std::size_t cache_line = 64;
  for (std::size_t at = 0; at < size; at += cache_line) __builtin_prefetch(static_cast<const char*>(begin) + at);
}

}  // namespace zraft
