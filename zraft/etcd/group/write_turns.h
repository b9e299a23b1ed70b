// SPDX-License-Identifier: Apache-2.0
//
// The large writes of this node's clients, before they enter its session. All clients share that session, and its
// writes reach the log in their order. So only a window of large writes is in flight (node/byte_window.h). The others
// wait here, where their connections take turns, where small writes pass them, and where they can still be cancelled.
//
// Runs on the loop of the group.
#pragma once

#include <cstddef>

#include "zraft/base/fair_queue.h"
#include "zraft/base/move_only_function.h"
#include "zraft/node/byte_window.h"
#include "zraft/node/loop.h"
#include "zraft/raft/numbers.h"

namespace zraft::etcd {

class WriteTurns {
 public:
  // Sends a write. Returns false if the write was cancelled; on_ended() is then not called for it.
  using Send = MoveOnlyFunction<bool()>;

  // Requires: the loop outlives this object.
  explicit WriteTurns(node::Loop& loop) : loop_(loop) {}

  // Calls `send` when it is the turn of this write, possibly before this function returns.
  void add(const Flow& flow, std::size_t bytes, Send send);
  void on_ended(std::size_t bytes);
  // Call when a write of any size has succeeded, with the time since it was sent.
  void note_time(Duration took, raft::Term term);

 private:
  struct Waiting {
    std::size_t bytes = 0;
    Send send;
  };

  void release();

  node::Loop& loop_;
  FairQueue<Waiting> waiting_;
  node::ByteWindow window_;
  std::size_t bytes_in_flight_ = 0;
  Duration delay_;  // the shortest time of a write in `term_`; another leader may be further away
  raft::Term term_;
  bool is_releasing_ = false;
};

}  // namespace zraft::etcd
