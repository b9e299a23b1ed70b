// SPDX-License-Identifier: Apache-2.0
//
// Returns free memory to the system after a burst. The allocator itself does so only while other memory is freed, so an
// idle process would keep it for ever. Trimming scans the heap and blocks allocations meanwhile, and a busy process
// needs the memory again soon. So the heap is trimmed only while the process is idle.
//
// The heap asks for no huge pages. On a virtual machine, they make puts of 64 KiB a tenth faster and those of 4 KiB a
// tenth slower, and the kernel would fill the holes that trimming has made.
#pragma once

#include <memory>

namespace zraft::server {

class HeapTrimmer {
 public:
  HeapTrimmer();  // starts a thread that trims the heap, and limits what other threads keep for themselves
  ~HeapTrimmer();
  HeapTrimmer(const HeapTrimmer&) = delete;
  HeapTrimmer& operator=(const HeapTrimmer&) = delete;

 private:
  struct Running;
  std::unique_ptr<Running> running_;
};

}  // namespace zraft::server
