// SPDX-License-Identifier: Apache-2.0
//
// A thread that keeps the account of the node true (node/memory_account.h). It measures what the process holds, follows
// a limit that changes, and returns free memory to the system (heap_trimmer.h).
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
    bool follows_limit = true;               // false: the operator has set it
    std::function<void()> give_way = [] {};  // frees caches; called on the thread of this object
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
  const int sizes_;  // a descriptor, so that measuring needs no free one
  std::mutex mutex_;
  std::condition_variable ends_;
  bool is_ending_ = false;
  std::thread thread_;
};

}  // namespace zraft::server
