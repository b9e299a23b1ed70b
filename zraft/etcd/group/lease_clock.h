// SPDX-License-Identifier: Apache-2.0
//
// Expires the leases that nobody renews, and batches renewals into one write. Each node tracks the leases with its own
// clock. The leader's node ends expired leases; another node does so only if the leader's node is late.
//
// A lease lives longer rather than shorter:
//   - The clock runs only while the group answers, and at most one interval at a time. After a pause of the process,
// pending renewals go first.
// - A new leader restarts the full time to live of each lease.
//   - The write that ends a lease has no effect if the lease was renewed meanwhile (kv::EndLeases).
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

class LeaseClock {
 public:
  explicit LeaseClock(GroupClient& group) : group_(group) { look_later(); }

  struct Renewed {
    kv::Revision revision = 0;  // the store's current revision
    std::int64_t seconds = 0;   // the time to live; 0: there is no such lease
  };
  void renew(std::int64_t lease, GroupClient::Then<Renewed> then);
  // Full seconds until the lease ends, if it is not renewed, by the clock of this node.
  [[nodiscard]] std::int64_t left(const kv::LeaseState& lease) const;
  // Like left(), but by the clock of the leader, which ends the lease. A leader before version 6 does not report this.
  void ask_left(const kv::LeaseState& lease, std::move_only_function<void(std::int64_t seconds)> then);

 private:
  struct Known {
    std::int64_t seconds = 0;
    kv::Renewal renewed = 0;
    Duration seen;          // the value of `clock_` when the time to live started
    bool is_listed = true;  // false: the listing in progress has not reached this lease yet
  };
  struct QueuedRenewal {
    std::int64_t lease = 0;
    GroupClient::Then<Renewed> then;
  };

  void renew_waiting();
  void look_later();
  void look();
  void read_leases();
  void take(const kv::Leases& leases);
  void forget_ended(std::size_t count);
  void end_overdue();

  GroupClient& group_;
  std::vector<QueuedRenewal> waiting_;
  bool is_renewing_ = false;
  std::map<std::int64_t, Known> leases_;  // may include leases that have ended
  bool is_listing_ = false;               // a listing of all leases is in progress
  kv::Renewal newest_ = -1;               // the greatest index of a renewal that was read
  Duration clock_;
  Instant looked_;
  raft::Term term_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
