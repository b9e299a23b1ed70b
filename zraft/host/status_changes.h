// SPDX-License-Identifier: Apache-2.0
//
// The requests that wait for a change of a member's status (net::AwaitStatus). A stamp names each state. Stamps follow
// the clock, so those of a member that has started again differ from its earlier ones.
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

  // Replies with the stamp as its index, as soon as that is not `seen`, and at the latest halfway to the deadline.
  // Errors: busy.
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
