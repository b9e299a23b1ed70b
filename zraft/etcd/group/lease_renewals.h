// SPDX-License-Identifier: Apache-2.0
//
// The time to live of leases, as clients see it. Renewals that arrive while a write is in flight share the next write.
// The leader ends the leases that nobody renews (host/lease_keeper.h).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

class LeaseRenewals {
 public:
  explicit LeaseRenewals(GroupClient& group) : group_(group) {}

  struct Renewed {
    kv::Revision revision = 0;  // the store's current revision
    std::int64_t seconds = 0;   // the time to live; 0: there is no such lease
  };
  void renew(std::int64_t lease, Then<Renewed> then);
  // Asks the leader for the time since the last renewal. Empty: there is no such lease. 0 if the leader does not say
  // when the time began, as one of version 5.
  using Passed = std::optional<Duration>;
  void ask_passed(std::int64_t lease, MoveOnlyFunction<void(Passed)> then);
  // The full seconds until the lease ends, if it is not renewed.
  [[nodiscard]] static std::int64_t seconds_left(const kv::LeaseState& lease, Passed passed);

 private:
  struct QueuedRenewal {
    std::int64_t lease = 0;
    Then<Renewed> then;
  };

  void renew_waiting();

  GroupClient& group_;
  std::vector<QueuedRenewal> waiting_;
  bool is_renewing_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
