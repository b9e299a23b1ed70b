// SPDX-License-Identifier: Apache-2.0
//
// Queues the large writes of this node's clients before they enter the node's session. All clients share that session,
// and its writes reach the log in order. So only a window of large writes is in flight (node/byte_window.h). The other
// large writes wait here: their connections take turns, small writes overtake them, and they can still be refused.
//
// Runs on the loop of the group.
#pragma once

#include <cstddef>
#include <memory>

#include "zraft/base/fair_queue.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/node/byte_window.h"
#include "zraft/node/loop.h"
#include "zraft/raft/numbers.h"

namespace zraft::etcd {

class WriteTurns {
 public:
  static constexpr Duration sweep_interval = Duration::milliseconds(20);

  struct Write {
    std::size_t bytes = 0;
    Instant deadline;
    // Once the flag that this points to becomes true, the write leaves the queue within `sweep_interval`.
    std::shared_ptr<const bool> is_cancelled;
    // Called once, when the write leaves the queue. On success, the callback sends the write, and on_ended() must
    // follow. Errors: cancelled, timeout, busy (the write has waited so long that it would not finish in time).
    MoveOnlyFunction<void(const Result<>&)> go_on;
  };

  // Requires: the loop outlives this object.
  explicit WriteTurns(node::Loop& loop) : loop_(loop) {}
  ~WriteTurns() { loop_.cancel(timer_); }
  WriteTurns(const WriteTurns&) = delete;
  WriteTurns& operator=(const WriteTurns&) = delete;
  WriteTurns(WriteTurns&&) = delete;
  WriteTurns& operator=(WriteTurns&&) = delete;

  [[nodiscard]] std::size_t waiting() const { return waiting_.size(); }  // the number of writes that are not sent yet

  // Queues the write behind the other writes of `flow`, its client connection. May call `write.go_on` before it
  // returns.
  void add(const Flow& flow, Write write);
  // Call when a write that was sent has ended. `took`: the time since it was sent; 0 if it has failed.
  void on_ended(std::size_t bytes, Duration took);
  // Call when a write of any size has succeeded, with the time since it was sent.
  void note_time(Duration took, raft::Term term);

 private:
  [[nodiscard]] Result<> check(const Write& write, Duration time_needed) const;
  void release(Duration time_needed);
  void sweep();

  node::Loop& loop_;
  FairQueue<Write> waiting_;
  node::ByteWindow window_;
  std::size_t bytes_in_flight_ = 0;
  Duration delay_;  // the lowest write latency in `term_`; reset in a new term, whose leader may be further away
  raft::Term term_;
  node::TimerId timer_;
  bool is_releasing_ = false;
};

}  // namespace zraft::etcd
