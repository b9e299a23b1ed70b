// SPDX-License-Identifier: Apache-2.0
//
// Helpers for tests with real sockets: a loop on its own thread, calls from the test's thread to that loop, and waiting
// for an event with a deadline instead of sleeping. All network objects are used only on the loop's thread.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <condition_variable>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "zraft/net/tcp_network.h"

namespace zraft::net::test {

constexpr std::chrono::seconds deadline{20};

// A value that the loop's thread changes and the test's thread waits for.
template <class T>
class Watched {
 public:
  void change(const std::function<void(T&)>& how) {
    const std::lock_guard lock(mutex_);
    how(value_);
    changed_.notify_all();
  }
  // Waits until `is_so` is true for the value, and returns it. Fails the test on timeout.
  T wait(const std::function<bool(const T&)>& is_so) {
    std::unique_lock lock(mutex_);
    EXPECT_TRUE(changed_.wait_for(lock, deadline, [&] { return is_so(value_); })) << "did not happen in time";
    return value_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  T value_{};
};

class RealLoop {
 public:
  RealLoop() : loop_(*EventLoop::open()), thread_(*LoopThread::start(*loop_)) {}
  RealLoop(const RealLoop&) = delete;
  RealLoop& operator=(const RealLoop&) = delete;

  EventLoop& operator*() { return *loop_; }
  EventLoop* operator->() { return loop_.get(); }

  // Runs `task` on the loop's thread and returns its result.
  template <class Task>
  auto on_loop(Task task) {
    std::packaged_task<std::invoke_result_t<Task>()> packaged(std::move(task));
    auto result = packaged.get_future();
    loop_->post([packaged = std::move(packaged)]() mutable { packaged(); });
    if (result.wait_for(deadline) != std::future_status::ready) {
      ADD_FAILURE() << "the loop is blocked";
      std::abort();
    }
    return result.get();
  }

 private:
  std::unique_ptr<EventLoop> loop_;
  LoopThread thread_;  // destroyed first
};

// Records all calls of a link to its handler.
class Recorder final : public node::LinkHandler {
 public:
  struct Told {
    bool is_open = false;
    std::vector<std::pair<node::FrameKind, SharedBytes>> frames;
    std::optional<Error> closed;
  };

  void on_open() override {
    told.change([](Told& now) { now.is_open = true; });
    if (when_open) when_open();
  }
  void on_frame(node::FrameKind kind, const SharedBytes& body) override {
    told.change([&](Told& now) { now.frames.emplace_back(kind, body); });
    if (when_frame) when_frame();
  }
  void on_closed(const Error& why) override {
    told.change([&](Told& now) { now.closed = why; });
    if (when_closed) when_closed();
  }

  void wait_open() {
    told.wait([](const Told& now) { return now.is_open; });
  }
  std::vector<std::pair<node::FrameKind, SharedBytes>> wait_frames(std::size_t count) {
    return told.wait([=](const Told& now) { return now.frames.size() >= count; }).frames;
  }
  Error wait_closed() {
    return told.wait([](const Told& now) { return now.closed.has_value(); }).closed.value_or(Error{});
  }

  Watched<Told> told;
  std::function<void()> when_open;
  std::function<void()> when_frame;
  std::function<void()> when_closed;
};

// A plain blocking socket, for behaviour that a link never shows.
class RawSocket {
 public:
  RawSocket();
  explicit RawSocket(const std::string& address) : RawSocket() { connect(address); }
  ~RawSocket() { close(); }
  RawSocket(const RawSocket&) = delete;
  RawSocket& operator=(const RawSocket&) = delete;

  void connect(const std::string& address);
  void send(BytesView bytes);
  // Returns `size` bytes, or fewer at the end of the stream.
  Bytes receive(std::size_t size);
  // Waits until the other side closes the connection, and discards everything received before.
  void wait_for_end();
  // While it is cut off, the kernel drops all packets for this socket, as without a network.
  void cut_off(bool is_cut_off);
  void close();

 private:
  int handle_;
};

// Listens, but accepts no connection and has a full queue, so that the kernel leaves new connections waiting.
class FullListener {
 public:
  FullListener();
  ~FullListener();
  FullListener(const FullListener&) = delete;
  FullListener& operator=(const FullListener&) = delete;
  [[nodiscard]] const std::string& address() const { return address_; }

 private:
  int handle_;
  std::string address_;
  RawSocket filler_;
};

}  // namespace zraft::net::test
