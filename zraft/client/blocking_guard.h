// SPDX-License-Identifier: Apache-2.0
//
// Prevents a deadlock when a callback of a Client starts a request and waits for its future: the request needs the
// thread that the callback blocks. A second thread ends such a request at its timeout, if the callback has not returned
// by then. That thread starts with the first request that a callback makes.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/client/outcome.h"
#include "zraft/net/event_loop.h"

namespace zraft::client {

class BlockingGuard {
 public:
  // Returns a wrapper for `done`. If `loop` is still blocked at `deadline`, a second thread calls `done` with an error.
  // Otherwise `done` runs on `loop` as usual. Returns `done` unchanged if the second thread cannot start.
  // Requires: the caller is a callback on `loop`.
  [[nodiscard]] Done guard(node::Loop& loop, Instant deadline, Done done) {
    if (!thread_ && !start()) return done;
    const auto once = std::make_shared<Once>(std::move(done));
    loop_->post([this, once, deadline] {
      once->timer = loop_->wake_at(deadline, [once] {
        once->give({.error = {Code::timeout_unknown_outcome,
                              "the callback that began this request blocks the client's thread, so the request is not "
                              "sent until it returns; wait for futures on another thread"}});
      });
    });
    loop.post([this, once] { loop_->post([this, once] { loop_->cancel(once->timer); }); });
    return [once](Outcome outcome) { once->give(std::move(outcome)); };
  }

 private:
  struct Once {
    explicit Once(Done first) : done(std::move(first)) {}
    void give(Outcome outcome) {
      if (!is_given.exchange(true)) done(std::move(outcome));
    }
    Done done;
    std::atomic<bool> is_given = false;
    node::TimerId timer;
  };

  [[nodiscard]] bool start() {
    auto loop = net::EventLoop::open();
    if (!loop) return false;
    loop_ = std::move(*loop);
    if (auto thread = net::LoopThread::start(*loop_, "guard")) thread_.emplace(std::move(*thread));
    return thread_.has_value();
  }

  std::unique_ptr<net::EventLoop> loop_;
  std::optional<net::LoopThread> thread_;
};

}  // namespace zraft::client
