// SPDX-License-Identifier: Apache-2.0
//
// What a host asks the built-in store beside commands and queries: its size, its leases, its alarms and its users.
// Each function takes microseconds, and is called while no function of the state machine runs.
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
  quota,   // that an operator has chosen
  memory,  // the default quota, which follows the memory of the nodes
};

// All zeros for other state machines.
struct StoreUsage {
  std::uint64_t data_bytes = 0;
  std::uint64_t history_bytes = 0;
  std::uint64_t memory_bytes = 0;    // the part of both that is always in memory
  std::uint64_t held_bytes = 0;      // what that takes at this member, with what it has not freed yet
  std::uint64_t deletion_bytes = 0;  // what a deletion of all keys would add to that
  bool has_chosen_quota = false;     // its data may take twice the memory of the default quota
  std::uint64_t counted_bytes = 0;   // the bytes that the quota limits
  std::uint64_t quota_bytes = 0;     // 0: none
  std::uint64_t chosen_quota = 0;    // the limit of `counted_bytes` for Limit::quota; 0: none
  std::uint64_t counted_memory = 0;  // the bytes that count for Limit::memory
  std::uint64_t memory_limit = 0;    // their limit; 0: none
  Limit reached = Limit::none;       // by a small write
  // Of the last write that was refused, unless data has been added since. Not part of the replicated state.
  Limit reached_by_refused = Limit::none;  // if that write came again now
  std::uint64_t refused_bytes = 0;
  std::uint64_t refused_index = 0;             // of its log entry
  std::optional<std::uint64_t> default_quota;  // empty: the group has no settings yet
  std::optional<std::uint64_t> revision;       // set if the store counts revisions instead of using log indexes
  std::optional<ClusterTime> upkeep_at;        // from this time on, applying a command would free memory
  std::optional<ClusterTime> lease_due;        // before this time, no lease is overdue or needs a checkpoint
  std::uint64_t keys = 0;
  std::uint64_t puts = 0;  // keys put since this process started or restored the state
  std::uint64_t deletions = 0;
  bool has_revisions = false;  // the state understands revisions.h, and signed messages (accounts.h)
  bool has_history = false;
  bool has_alarm = false;
  std::uint64_t account_changes = 0;  // 0: authentication is off
};

class Store {
 public:
  virtual ~Store() = default;

  [[nodiscard]] virtual StoreUsage usage() const = 0;
  // The users of etcd who have the role root. Empty: authentication is off.
  [[nodiscard]] virtual std::vector<Bytes> root_users() const { return {}; }
  // The leader answers the entries from the index `first` on, or the next queries, at `now`. Clients count a time to
  // live from its answer.
  virtual void on_answered(std::uint64_t first, ClusterTime now) = 0;
  // Returns commands for some of the leases that are overdue at `now`, if no time to live began before `since`. Each
  // ends its lease, unless that is renewed first. A further command may have checkpoints of other leases.
  // May postpone StoreUsage::lease_due. Requires: `since` never falls.
  [[nodiscard]] virtual std::vector<Bytes> ends_of_leases(ClusterTime now, ClusterTime since) = 0;
};

}  // namespace zraft::kv
