// SPDX-License-Identifier: Apache-2.0
//
// Returns free memory to the system. The allocator itself does so only while other memory is freed, and slowly. A busy
// process needs most of its free memory again soon, and would pay a page fault for each page. So only memory that has
// stayed free for a while is returned, and what exceeds a small part of the memory of the node.
#pragma once

#include <cstddef>
#include <cstdint>

namespace zraft::server {

// Keeps transparent huge pages out of this process, also where the kernel gives them unasked, as Debian's does. It
// would fill the holes that trimming has made, and so use memory that the node believes free.
void refuse_huge_pages();

// Decides how much of the free heap to return, from regular samples.
class IdleHeap {
 public:
  IdleHeap(std::size_t free_bytes_max, std::int64_t samples_per_period)
      : free_bytes_max_(free_bytes_max), samples_per_period_(samples_per_period) {}
  // Returns the bytes to give back now.
  [[nodiscard]] std::size_t take_sample(std::size_t free_bytes);

 private:
  const std::size_t free_bytes_max_;
  const std::int64_t samples_per_period_;
  std::size_t least_ = SIZE_MAX;  // of the samples of this period
  int samples_ = 0;
};

// What the allocator keeps of the system's memory without using it. 1 if it cannot tell.
[[nodiscard]] std::size_t free_heap_bytes();
void return_free_memory(std::size_t bytes);
// Limits what each thread keeps for itself, which trimming does not return.
void limit_thread_caches();

}  // namespace zraft::server
