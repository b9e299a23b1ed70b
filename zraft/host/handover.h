// SPDX-License-Identifier: Apache-2.0
//
// Hands the leadership of all groups on this host to other members before the host stops (thesis 3.10). Clients then
// need not wait for an election, and this host answers the requests that it has accepted. A group stays as it is if no
// member can take over, or if the transfer does not finish in time.
#pragma once

#include <functional>
#include <set>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/host/group.h"
#include "zraft/host/options.h"
#include "zraft/node/loop.h"

namespace zraft::host {

class Handover {
 public:
  using Find = std::function<Group*(directories::PeerKey)>;  // null: the peer is gone
  using Done = MoveOnlyFunction<void()>;

  // `done` is called once, after start() returns and at the latest at the deadline. It may destroy this object.
  Handover(node::Loop& loop, Find find, Instant deadline, Done done)
      : loop_(loop), find_(std::move(find)), deadline_(deadline), done_(std::move(done)) {}
  ~Handover() { loop_.cancel(timer_); }
  Handover(const Handover&) = delete;
  Handover& operator=(const Handover&) = delete;

  // `led`: the members that are leaders.
  void start(const std::vector<directories::PeerKey>& led);

 private:
  [[nodiscard]] bool is_over(directories::PeerKey key) const;
  void look();

  node::Loop& loop_;
  const Find find_;
  const Instant deadline_;
  Done done_;
  std::set<directories::PeerKey> left_;      // not handed over yet
  std::set<directories::PeerKey> given_up_;  // no other member can take over
  node::TimerId timer_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
