// SPDX-License-Identifier: Apache-2.0
//
// The leases of a store, each with its time to live and the index of its last renewal. A lease never expires by itself:
// the leader asks which are overdue, and ends them with the command kv::EndLeases. The store's index of owners records
// which keys a lease owns.
//
// The times in this table are not part of the replicated state, except for the used time that a checkpoint records.
// Snapshots omit them, so they are 0 after a restore.
// A new leader continues the cluster time from the last log entry, which may be long before the last restart() of a
// lease. The table therefore keeps its own clock, which never goes backwards.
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
constexpr std::int64_t lease_bytes = 128;  // the size of one lease, as the quota counts it
// The minimum size of a lease in etcd's database: bbolt's leaf element header, the lease id as the key, and the record.
constexpr std::uint64_t lease_database_bytes = 26;
constexpr Duration checkpoint_interval = Duration::seconds(300);  // as in etcd

class LeaseTable {
 public:
  [[nodiscard]] std::size_t size() const { return leases_.size(); }
  [[nodiscard]] std::optional<kv::LeaseState> find(std::int64_t lease) const;
  // Returns when the lease's time to live started. That is the latest of the last renewal, the last checkpoint and
  // `since`, minus the time that a checkpoint has recorded as used. `since` is the start of the leader's term.
  // Requires: the lease exists.
  [[nodiscard]] ClusterTime start_of(std::int64_t lease, ClusterTime since) const {
    return of_cluster(leases_.at(lease).start(own(since)));
  }
  void grant(const kv::LeaseState& lease, ClusterTime time = {});  // requires: the lease does not exist
  // Renews the lease. Returns its time to live in seconds, or 0 if there is no such lease.
  std::int64_t renew(std::int64_t lease, kv::Renewal index, ClusterTime time = {});
  // Renews a lease locally, without a log entry. The time to live restarts at the latest time passed to count_from().
  // Returns the same as renew(), or kv::Renewed::needs_command if the renewal must go through the log. The log is
  // needed if the lease has a checkpoint, or if due() has returned the lease since its last renew().
  [[nodiscard]] std::int64_t restart(std::int64_t lease) const;
  void checkpoint(const kv::CheckpointLeases::Running& running, ClusterTime time);
  bool end(std::int64_t lease);  // removes the lease; returns false if there is no such lease
  // Returns about `count` of the leases last renewed after the log index `index`, in the order of renewal. The leases
  // that one entry renewed are returned together. To continue, pass the renewal index of the last lease returned.
  [[nodiscard]] std::vector<kv::LeaseState> after(kv::Renewal index, std::size_t count) const;
  [[nodiscard]] std::vector<kv::LeaseState> all() const { return after(INT64_MIN, SIZE_MAX); }
  [[nodiscard]] std::uint64_t digest() const { return digest_; }

  // Restarts the time to live at `time` for the leases granted or renewed at log index `first` or later. Never shortens
  // a lease. A leader also calls count_from() before it answers queries, to set the time that restart() uses.
  void count_from(kv::Renewal first, ClusterTime time);
  void begin_term(ClusterTime time);
  // Returns the earliest time at which due() may list a lease, or nullopt if there are no leases.
  [[nodiscard]] std::optional<ClusterTime> first_due() const;
  struct Due {
    std::vector<kv::EndLeases::Overdue> ends;
    kv::CheckpointLeases checkpoints;
  };
  // Returns some of the leases that have expired at `now`, or that need a checkpoint. `since` is the start of the
  // leader's term. Each call does a bounded amount of work, so the lists may be empty although first_due() has passed.
  // Requires: `since` never decreases.
  [[nodiscard]] Due due(ClusterTime now, ClusterTime since, bool wants_checkpoints);

 private:
  struct Lease {
    std::int64_t seconds = 0;
    kv::Renewal renewed = 0;
    mutable ClusterTime marked_at;  // the time of the last renewal or checkpoint
    Duration used;                  // how much of the time to live was used at `marked_at`
    ClusterTime due = {};           // the time under which `by_due_` lists the lease
    bool is_listed = false;         // due() has returned the lease since its last renew()

    [[nodiscard]] kv::LeaseState state(std::int64_t lease) const { return {lease, seconds, renewed, used}; }
    [[nodiscard]] ClusterTime start(ClusterTime since) const { return {std::max(marked_at, since).ns - used.ns}; }
    [[nodiscard]] ClusterTime end(ClusterTime since) const;
    [[nodiscard]] ClusterTime next_check(ClusterTime since) const;  // the earlier of the expiry and the next checkpoint
  };

  void move(std::int64_t id, Lease& lease, ClusterTime due);
  [[nodiscard]] ClusterTime own(ClusterTime time) const { return {time.ns + ahead_.ns}; }
  [[nodiscard]] ClusterTime of_cluster(ClusterTime time) const { return {time.ns - ahead_.ns}; }

  std::map<std::int64_t, Lease> leases_;
  std::set<std::pair<kv::Renewal, std::int64_t>> by_renewal_;
  // The leases, ordered by when due() must check them. Renewals and leader changes do not update this order, because
  // they only extend a lease. At worst, due() checks a lease too early and then reschedules it.
  std::set<std::pair<ClusterTime, std::int64_t>> by_due_;
  ClusterTime now_;  // the latest time passed to count_from(), on the table's clock
  // The table keeps its own clock, which never goes backwards. It is this far ahead of the cluster time.
  Duration ahead_;
  std::uint64_t digest_ = 0;  // a sum over the leases, so their order does not matter
};

}  // namespace zraft::machines
