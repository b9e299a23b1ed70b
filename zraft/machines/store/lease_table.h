// SPDX-License-Identifier: Apache-2.0
//
// The leases of a store, each with its time to live and the index of its last renewal. A lease never expires by itself:
// the leader asks which are overdue, and ends them with the command kv::EndLeases. The store's index of owners records
// which keys a lease owns.
//
// Except for the time that a checkpoint says a lease has used, the times in this table are no part of the replicated
// state. Snapshots omit them, so they are 0 after a restore.
// A new leader continues the cluster's time from the last entry, which may be long before the last restart(). So the
// table has a time of its own, which never goes back.
#pragma once

#include <algorithm>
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
constexpr Duration checkpoint_interval = Duration::seconds(300);  // as in etcd

class LeaseTable {
 public:
  [[nodiscard]] std::size_t size() const { return leases_.size(); }
  [[nodiscard]] std::optional<kv::LeaseState> find(std::int64_t lease) const;
  // When the time to live has begun for a leader whose term began at `since`: at the last renewal, or else at the start
  // of the term, less what the last checkpoint says is used. Requires: the lease exists.
  [[nodiscard]] ClusterTime start_of(std::int64_t lease, ClusterTime since) const {
    return of_cluster(leases_.at(lease).start(own(since)));
  }
  void grant(const kv::LeaseState& lease, ClusterTime time = {});  // requires: the lease does not exist
  // Returns the time to live in seconds, 0 if there is no such lease.
  std::int64_t renew(std::int64_t lease, kv::Renewal index, ClusterTime time = {});
  // Like renew(), but changes no replicated state: the time to live begins at the last time that count_from() has got.
  // Returns kv::Renewed::needs_command if the lease has a checkpoint, or due() has listed it since its last renew().
  [[nodiscard]] std::int64_t restart(std::int64_t lease) const;
  void checkpoint(const kv::CheckpointLeases::Running& running, ClusterTime time);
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
  // due() lists no lease before this time. Empty: there are no leases.
  [[nodiscard]] std::optional<ClusterTime> first_due() const;
  struct Due {
    std::vector<kv::EndLeases::Overdue> ends;
    kv::CheckpointLeases checkpoints;
  };
  // Returns some of the leases whose time to live is over at `now`, or that need a checkpoint. `since`: see start_of().
  // Each call takes a bounded time, so the lists may be empty although first_due() has passed. Requires: `since` never
  // falls.
  [[nodiscard]] Due due(ClusterTime now, ClusterTime since, bool wants_checkpoints);

 private:
  struct Lease {
    std::int64_t seconds = 0;
    kv::Renewal renewed = 0;
    mutable ClusterTime marked_at;  // its last renewal or checkpoint
    Duration used;                  // of its time to live, at that moment
    ClusterTime due = {};           // its place in `by_due_`
    bool is_listed = false;         // by due(), since its last renew()

    [[nodiscard]] kv::LeaseState state(std::int64_t lease) const { return {lease, seconds, renewed, used}; }
    [[nodiscard]] ClusterTime start(ClusterTime since) const { return {std::max(marked_at, since).ns - used.ns}; }
    [[nodiscard]] ClusterTime end(ClusterTime since) const;
    [[nodiscard]] ClusterTime next_look(ClusterTime since) const;  // its end, or its next checkpoint
  };

  void move(std::int64_t id, Lease& lease, ClusterTime due);
  [[nodiscard]] ClusterTime own(ClusterTime time) const { return {time.ns + ahead_.ns}; }
  [[nodiscard]] ClusterTime of_cluster(ClusterTime time) const { return {time.ns - ahead_.ns}; }

  std::map<std::int64_t, Lease> leases_;
  std::set<std::pair<kv::Renewal, std::int64_t>> by_renewal_;
  // A renewal or a new leader only makes a lease live longer. So a lease keeps its place until due() reaches it.
  std::set<std::pair<ClusterTime, std::int64_t>> by_due_;
  ClusterTime now_;           // the latest of count_from()
  Duration ahead_;            // of the cluster's time
  std::uint64_t digest_ = 0;  // a sum over the leases, so their order does not matter
};

}  // namespace zraft::machines
