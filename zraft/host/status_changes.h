// SPDX-License-Identifier: Apache-2.0
//
// Holds the requests that wait for a change of a member's status (net::AwaitStatus). Each change gets a new stamp.
// Stamps are derived from the clock, so a restarted member does not repeat its earlier stamps.
#pragma once

#include <map>

#include "zraft/node/node.h"

namespace zraft::host {

class StatusChanges {
 public:
  // Requires: the loop outlives this object.
  explicit StatusChanges(node::Loop& loop) : loop_(loop) { on_changed(); }
  ~StatusChanges() { on_changed(); }
  StatusChanges(const StatusChanges&) = delete;
  StatusChanges& operator=(const StatusChanges&) = delete;

  // Waits for a change of the status. Each change raises a counter, and `seen` is the last value that the caller knows.
  // Replies as soon as the counter differs from `seen`, or at the latest halfway to the deadline. Reply::index holds
  // the counter. Errors: busy.
  void await(raft::Index seen, Instant deadline, node::Done done);
  void on_changed();

 private:
  struct Waiting {
    node::TimerId timer;
    node::Done done;
  };

  node::Loop& loop_;
  raft::Index stamp_;
  std::map<std::uint64_t, Waiting> waiting_;
  std::uint64_t last_ = 0;
};

}  // namespace zraft::host
