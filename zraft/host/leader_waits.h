// SPDX-License-Identifier: Apache-2.0
//
// Holds the requests that wait at a shard's members until a leader is known. If a member refused them during an
// election, their callers would have to guess when to retry. A member's requests resume in order, in a later task.
//
// Runs on the loop of the shard.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "zraft/directories/catalogue.h"
#include "zraft/node/loop.h"

namespace zraft::host {

class LeaderWaits {
 public:
  // The longest wait for a leader. It is short, because a client that gets no reply soon gives up on this node, and
  // searches for the leader itself (client::Settings::attempt_timeout).
  static constexpr Duration wait_max = Duration::milliseconds(100);
  // The limit on waiting requests per member. If it is exceeded, all of them resume at once.
  static constexpr std::size_t requests_max = 10'000;

  // Requires: the loop outlives this object.
  explicit LeaderWaits(node::Loop& loop) : loop_(loop) {}
  ~LeaderWaits();  // drops the requests
  LeaderWaits(const LeaderWaits&) = delete;
  LeaderWaits& operator=(const LeaderWaits&) = delete;

  // Makes a request wait until `member` knows a leader. Calls `resume` at the first of these times: after release(),
  // after `wait_max`, or halfway to `deadline`.
  void add(directories::PeerKey member, Instant deadline, node::Task resume);
  // True if requests are waiting at `member`. A later request must then wait too, or it would overtake them.
  [[nodiscard]] bool has(directories::PeerKey member) const { return waits_.contains(member); }
  void release(directories::PeerKey member);

 private:
  struct Wait {
    std::vector<node::Task> requests = {};
    Instant end = Instant::never();
    node::TimerId timer = {};
  };

  void end_by(directories::PeerKey member, Wait& wait, Instant end);

  node::Loop& loop_;
  std::map<directories::PeerKey, Wait> waits_;
};

}  // namespace zraft::host
