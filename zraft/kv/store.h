// SPDX-License-Identifier: Apache-2.0
//
// The interface through which a host inspects the built-in store, apart from commands and queries: its size, leases,
// alarms and users. Each function takes microseconds, and is called while no function of the state machine runs.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"

namespace zraft::kv {

// What makes a store refuse a write that adds data.
enum class Limit : std::uint8_t {
  none,
  alarm,
  quota,   // the quota that an operator has set (StoreSettings::chosen_quota)
  memory,  // the default quota, which is derived from the memory of the nodes
};

// The sizes, limits and counters of the built-in store. All fields are zero for other state machines.
struct StoreUsage {
  std::uint64_t data_bytes = 0;
  std::uint64_t history_bytes = 0;
  std::uint64_t memory_bytes = 0;    // the part of the data and the history that is always in memory
  std::uint64_t held_bytes = 0;      // the memory in use at this member, including history not freed yet
  std::uint64_t deletion_bytes = 0;  // how much a deletion of all keys would add to `held_bytes`
  // True if an operator has set a quota, and the store keeps large values on disk. The store's memory limit is then
  // twice the default quota. False if the operator's quota has etcd's meaning (EtcdRules::quota).
  bool has_chosen_quota = false;
  std::uint64_t counted_bytes = 0;   // the size of the store, as the quota counts it
  std::uint64_t quota_bytes = 0;     // the `counted_bytes` at which the store refuses writes; 0: no limit
  std::uint64_t chosen_quota = 0;    // the limit that an operator has set on `counted_bytes`; 0: none
  std::uint64_t counted_memory = 0;  // the memory of the store, as `memory_limit` counts it
  std::uint64_t memory_limit = 0;    // the limit of `counted_memory`; 0: none
  Limit reached = Limit::none;       // the limit that a small write would exceed now
  // The next three fields describe the last refused write. They are not part of the replicated state. An accepted write
  // that adds data resets `reached_by_refused` and `refused_bytes`.
  Limit reached_by_refused = Limit::none;  // the limit that the refused write would exceed now
  std::uint64_t refused_bytes = 0;
  std::uint64_t refused_index = 0;             // the log index of the refused write
  std::optional<std::uint64_t> default_quota;  // nullopt before group version 10, which added this setting
  // The current revision if the store numbers its revisions as etcd does. Nullopt if it uses log indexes as revisions.
  std::optional<std::uint64_t> revision;
  // When the store's next cleanup is due, such as freeing old history. A cleanup runs only while a command is applied.
  std::optional<ClusterTime> upkeep_at;
  std::optional<ClusterTime> lease_due;  // before this time, no lease is overdue or needs a checkpoint
  std::uint64_t keys = 0;
  std::uint64_t puts = 0;  // keys put since this process started or restored the state
  std::uint64_t deletions = 0;
  // True if the store accepts the messages of revisions.h, and messages that name their caller (accounts.h).
  bool has_revisions = false;
  bool has_history = false;
  bool has_alarm = false;
  std::uint64_t account_changes = 0;  // Accounts::changes, or 0 if authentication is off
};

class Store {
 public:
  virtual ~Store() = default;

  [[nodiscard]] virtual StoreUsage usage() const = 0;
  // Returns the etcd users who have the role `root`, or an empty list if authentication is off.
  [[nodiscard]] virtual std::vector<Bytes> root_users() const { return {}; }
  // Called just before the leader answers queries, or the writes from log index `first` on. If these requests grant or
  // renew a lease, its time to live starts at `now`. That matches the client, which counts from the answer.
  virtual void on_answered(std::uint64_t first, ClusterTime now) = 0;
  // Returns the commands that the leader should propose to end the leases that are overdue at `now`, one per lease. A
  // command has no effect if its lease is renewed first. A CheckpointLeases for other leases may follow. Some overdue
  // leases may be left for a later call. The call may also move StoreUsage::lease_due to a later time.
  //
  // `since` is the start of the leader's term, when every time to live restarted. Requires: `since` never decreases.
  [[nodiscard]] virtual std::vector<Bytes> ends_of_leases(ClusterTime now, ClusterTime since) = 0;
};

}  // namespace zraft::kv
