// SPDX-License-Identifier: Apache-2.0
//
// Renews leases, and reports their time to live to clients. Renewals that arrive while others are in flight share the
// next request. Since group version 12 that request is a query, so it waits neither for a disk nor behind large
// entries. The leader ends the leases that nobody renews (host/store/lease_expiry.h).
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/etcd/group/group_client.h"

namespace zraft::etcd {

class LeaseRenewals {
 public:
  // `user` is called for each request, and returns the etcd user in whose name the request is sent. One request renews
  // many leases. If the group refuses it, all those renewals fail.
  LeaseRenewals(GroupClient& group, std::function<kv::Caller()> user) : group_(group), user_(std::move(user)) {}

  struct Renewed {
    kv::Revision revision = 0;  // the store's current revision
    std::int64_t seconds = 0;   // the time to live; 0: there is no such lease
  };
  void renew(std::int64_t lease, const net::Requesters& requesters, Then<Renewed> then);
  // ask_passed() asks the leader for the time since the lease's last renewal. The result is nullopt if there is no such
  // lease, and 0 if the leader runs a build before version 10, which does not report the time.
  using Passed = std::optional<Duration>;
  void ask_passed(std::int64_t lease, Then<Passed> then);
  // The full seconds until the lease ends, if it is not renewed.
  [[nodiscard]] static std::int64_t seconds_left(const kv::LeaseState& lease, Passed passed);

 private:
  struct QueuedRenewal {
    std::int64_t lease = 0;
    net::Requesters requesters;
    Then<Renewed> then;
  };

  using Renewals = std::vector<QueuedRenewal>;

  [[nodiscard]] static kv::RenewLeases request_for(const Renewals& all);
  [[nodiscard]] Sender sender_of(const Renewals& all) const;
  // Passes `result`, the store's reply, to the callbacks of the renewals in `all`. Skips and returns the renewals that
  // the store cannot perform in a query. The caller must send those again as a write.
  template <class Message>
  static Renewals tell(Renewals all, const std::expected<Message, Status>& result);
  void renew_waiting();
  void write_late(Renewals late);

  GroupClient& group_;
  const std::function<kv::Caller()> user_;
  Renewals waiting_;
  bool is_renewing_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
