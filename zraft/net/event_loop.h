// SPDX-License-Identifier: Apache-2.0
//
// The event loop of real programs, on one thread that calls run(). It waits with epoll(7). Each turn has three steps:
// callbacks of descriptors that are ready, expired timers, posted tasks. Posting a task on the loop's thread and
// moving a timer need neither a lock nor a system call.
//
// Tasks run in the order in which they were posted. Expired timers run in the order of their times.
// Tasks run only inside run(); the remaining ones are destroyed with the loop.
//
// post() and stop() are thread-safe. All other functions may be called only on the loop's thread, or while the loop
// does not run.
#pragma once

#include <functional>
#include <memory>
#include <thread>

#include "zraft/base/result.h"
#include "zraft/node/loop.h"

namespace zraft::net {

class EventLoop final : public node::Loop {
 public:
  // Errors: io, for example if the limit of open files is reached.
  static Result<std::unique_ptr<EventLoop>> open();
  ~EventLoop() override;
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // Returns after the first call of stop(). A stopped loop cannot run again.
  void run();
  void stop();  // may be called on any thread. Tasks that are already posted may not run

  [[nodiscard]] Instant now() const override { return read_clock(); }
  [[nodiscard]] Instant turn_time() const override;
  [[nodiscard]] static Instant read_clock();  // for code without a loop. Thread-safe
  void post(node::Task task) override;
  node::TimerId wake_at(Instant when, node::Task task) override;  // runs up to a millisecond later
  void cancel(node::TimerId timer) override;
  bool on_completions(int ring, std::function<void()> ready) override;  // for one io_uring
  // Calls `ready` again and again while this descriptor can be read, until forget(), which `ready` may call itself.
  // Returns false if the kernel has no memory for it.
  bool on_readable(int descriptor, std::function<void()> ready);
  void forget(int descriptor) override;
  // Whether to call `ready` also while the descriptor can be written. Requires: on_readable() has succeeded.
  void report_writable(int descriptor, bool is_wanted) { report_ready(descriptor, true, is_wanted); }
  // Changes when `ready` is called: while the descriptor can be read, and while it can be written. It is always called
  // when both directions of a socket have ended. Requires: on_readable() has succeeded.
  void report_ready(int descriptor, bool to_read, bool to_write);

  // Calls `callback` on the loop for each SIGTERM and SIGINT. These signals then no longer end the process. Errors:
  // bad_request (another loop of this process already does so), io. The earlier handlers return with the end of the
  // loop, and in a child of fork().
  Result<> on_signal(std::function<void(int signal)> callback);

  // Whether this is a child of fork(). The thread of the loop exists only in the process that has opened the loop, so
  // nothing may wait for it here. Thread-safe.
  [[nodiscard]] bool is_in_child() const;

 private:
  struct Impl;
  explicit EventLoop(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

// Runs a loop on its own thread. The destructor stops the loop and waits for the thread.
class LoopThread {
 public:
  // `job`: see node::name_thread(). `on_start` runs on the new thread, before the loop; it may be null. Errors: io, if
  // no thread can be started.
  static Result<LoopThread> start(EventLoop& loop, const std::string& job = "loop",
                                  const std::function<void()>& on_start = nullptr);
  LoopThread(LoopThread&&) = default;
  LoopThread& operator=(LoopThread&&) = delete;
  ~LoopThread();
  [[nodiscard]] std::thread::id id() const { return thread_.get_id(); }

 private:
  LoopThread(EventLoop& loop, std::thread thread) : loop_(&loop), thread_(std::move(thread)) {}

  EventLoop* loop_;
  std::thread thread_;
};

}  // namespace zraft::net
