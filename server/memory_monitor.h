// SPDX-License-Identifier: Apache-2.0
//
// A thread that keeps the node's MemoryAccount (node/memory_account.h) accurate. It measures the memory that the
// process holds, tracks changes of the memory limit, and returns free memory to the system (heap_trimmer.h).
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include "zraft/base/log_sink.h"
#include "zraft/node/memory_account.h"

namespace zraft::server {

class MemoryMonitor {
 public:
  struct Options {
    // True to track changes of the system's memory limit. False if the operator has set a fixed limit.
    bool follows_limit = true;
    std::function<void()> give_way = [] {};  // shrinks caches when memory is low; runs on the monitor's thread
    LogSink log = {};
  };

  MemoryMonitor(std::shared_ptr<node::MemoryAccount> account, Options options);
  ~MemoryMonitor();
  MemoryMonitor(const MemoryMonitor&) = delete;
  MemoryMonitor& operator=(const MemoryMonitor&) = delete;

 private:
  void run();
  [[nodiscard]] bool run_with_limit(std::int64_t limit);
  void measure();
  void follow_limit();

  const std::shared_ptr<node::MemoryAccount> account_;
  const Options options_;
  const int sizes_;  // /proc/self/statm; kept open, so that measuring works when descriptors run out
  std::mutex mutex_;
  std::condition_variable ends_;
  bool is_ending_ = false;
  std::thread thread_;
};

}  // namespace zraft::server
