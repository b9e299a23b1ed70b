// SPDX-License-Identifier: Apache-2.0
//
// Runs the callbacks of one LocalMember in order and one at a time, on a pool of threads. A callback that blocks may be
// waiting for a later callback. So after two seconds the queue logs an error, and runs the later callbacks on another
// thread. Events keep their order even then. Thread-safe.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "zraft/node/worker.h"

namespace zraft::host {

class CallbackQueue : public std::enable_shared_from_this<CallbackQueue> {
 public:
  using Complain = std::function<void(const std::string&)>;
  // Several callbacks that share one slot of the queue, so that the queue's lock need not be taken for each of them.
  class Series {
   public:
    virtual ~Series() = default;
    [[nodiscard]] virtual std::size_t size() const = 0;
    virtual void run(std::size_t at) = 0;  // called once for each callback, in ascending order of `at`

   private:
    friend CallbackQueue;
    std::atomic<std::size_t> next_ = 0;
  };
  struct Callback {
    const char* name = "";  // names the callback in log messages
    node::Task task = nullptr;
    // True if the callback reports an event, such as a new leader. False if it delivers the result of a request.
    bool is_event = false;
    // If this is the result of a request that was made inside a callback: that callback's number (current()). Else 0.
    std::uint64_t asked_in = 0;
    std::shared_ptr<Series> series = nullptr;  // if set, runs instead of `task`
  };

  // Requires: the loop is running. The loop and the pool outlive all calls to this queue.
  CallbackQueue(node::Loop& loop, node::Worker& pool, Complain complain)
      : loop_(loop), pool_(pool), complain_(std::move(complain)) {}

  void add(Callback callback) { add_all({&callback, 1}); }
  void add_all(std::span<Callback> callbacks);  // moves from the elements of `callbacks`
  // Returns the sequence number of the callback that this queue is running on the calling thread, or else 0.
  [[nodiscard]] std::uint64_t current() const;

  enum class Until : std::uint8_t { earlier_have_run, is_empty };
  // Waits until the callbacks added so far have run, or until the queue is empty. If called from a callback of this
  // queue, runs the waiting callbacks itself.
  void finish(Until until);

 private:
  struct Waiting {
    std::uint64_t number = 0;
    Callback callback;
  };
  struct Running {
    std::uint64_t number = 0;
    std::thread::id thread;
    const char* name = "";
    bool is_event = false;
    const Series* series = nullptr;
    bool is_reported = false;
  };
  using Place = std::deque<Waiting>::iterator;

  void start_runner();
  void run_all(std::uint64_t runner);
  [[nodiscard]] Place next();
  void run(const Place& place, std::unique_lock<std::mutex>& lock);
  void run_series(const char* name, Series& series, bool runs_all);
  void check_blocked(std::uint64_t started_before, int checks);

  node::Loop& loop_;
  node::Worker& pool_;
  const Complain complain_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable has_run_;
  std::deque<Waiting> waiting_;
  std::vector<Running> running_;
  std::uint64_t added_ = 0;
  std::uint64_t started_ = 0;
  // The number of runners started so far. A runner is a task on the pool that runs the queue's callbacks. Once a newer
  // runner exists, an older one starts no further callback, not even the next one of a Series.
  std::atomic<std::uint64_t> runners_ = 0;
  bool has_runner_ = false;  // the newest runner has not ended
  bool is_watched_ = false;  // true while check_blocked() is scheduled
};

}  // namespace zraft::host
