// SPDX-License-Identifier: Apache-2.0
//
// The leases of a store, each with its time to live and the index of its last renewal. A lease never expires by itself:
// the leader asks which are overdue, and ends them with the command kv::EndLeases. The store's index of owners records
// which keys a lease owns.
//
// The times in this table are no part of the replicated state. Snapshots omit them, so they are 0 after a restore.
// A new leader continues the cluster's time from the last entry, which may be long before the last restart(). So the
// table has a time of its own, which never goes back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "zraft/kv/revisions.h"

namespace zraft::machines {

// This limit must be equal at all members, or their answers would differ.
constexpr std::size_t leases_max = 1'000'000;
constexpr std::int64_t lease_bytes = 128;           // what one lease counts for the quota
constexpr std::uint64_t lease_database_bytes = 26;  // and at least in etcd's database: element, id and record

class LeaseTable {
 public:
  [[nodiscard]] std::size_t size() const { return leases_.size(); }
  [[nodiscard]] std::optional<kv::LeaseState> find(std::int64_t lease) const;
  // Returns the time of the last grant or renewal. Requires: the lease exists.
  [[nodiscard]] ClusterTime renewed_at(std::int64_t lease) const { return of_cluster(leases_.at(lease).renewed_at); }
  void grant(const kv::LeaseState& lease, ClusterTime time = {});  // requires: the lease does not exist
  // Returns the time to live in seconds, 0 if there is no such lease.
  std::int64_t renew(std::int64_t lease, kv::Renewal index, ClusterTime time = {});
  // Like renew(), but changes no replicated state: the time to live begins at the last time that count_from() has got.
  // Returns kv::Renewed::needs_command if overdue() has listed the lease since its last renew().
  [[nodiscard]] std::int64_t restart(std::int64_t lease) const;
  bool end(std::int64_t lease);  // false: there is no such lease
  // Returns the leases that were renewed after this index, in that order. After `count` of them, the list ends with the
  // last lease of the same renewal, so that a further call can continue after its index.
  [[nodiscard]] std::vector<kv::LeaseState> after(kv::Renewal index, std::size_t count) const;
  [[nodiscard]] std::vector<kv::LeaseState> all() const { return after(INT64_MIN, SIZE_MAX); }
  [[nodiscard]] std::uint64_t digest() const { return digest_; }

  // Lets the leases that were granted or renewed from this index on begin their time to live at `time`, if that is
  // later. A leader also calls this before it answers queries.
  void count_from(kv::Renewal first, ClusterTime time);
  void begin_term(ClusterTime time);
  // No lease is overdue before this time. Empty: there are no leases.
  [[nodiscard]] std::optional<ClusterTime> first_due() const;
  // Returns some of the leases whose time to live is over at `now`, if none began before `since`. Each call takes a
  // bounded time, so the list may be empty although first_due() has passed. Requires: `since` never falls.
  [[nodiscard]] std::vector<kv::LeaseState> overdue(ClusterTime now, ClusterTime since);

 private:
  struct Lease {
    std::int64_t seconds = 0;
    kv::Renewal renewed = 0;
    mutable ClusterTime renewed_at;
    ClusterTime due;  // its place in `by_due_`
    bool is_overdue = false;
  };

  [[nodiscard]] ClusterTime own(ClusterTime time) const { return {time.ns + ahead_.ns}; }
  [[nodiscard]] ClusterTime of_cluster(ClusterTime time) const { return {time.ns - ahead_.ns}; }

  std::map<std::int64_t, Lease> leases_;
  std::set<std::pair<kv::Renewal, std::int64_t>> by_renewal_;
  // A renewal or a new leader only makes a lease live longer. So a lease keeps its place until overdue() reaches it.
  std::set<std::pair<ClusterTime, std::int64_t>> by_due_;
  ClusterTime now_;           // the latest of count_from()
  Duration ahead_;            // of the cluster's time
  std::uint64_t digest_ = 0;  // a sum over the leases, so their order does not matter
};

}  // namespace zraft::machines
