// SPDX-License-Identifier: Apache-2.0
//
// Keeps the store of one member within the memory of all members (kv/store.h).
//
// All stores of a host share Options::quota_bytes, plus a quarter for their histories. Each host reports its free
// memory (node::Room) in its beats, the periodic messages between hosts. The leader writes the resulting default quota
// (default_quota.h) to the log, so that all members refuse the same writes. It writes no quota for a small store that
// has no history.
//
// A quota that an operator has chosen is *reserved*: the host's other stores cannot take the memory that the store
// would still need if all its data were in memory. Reservations leave an eighth of the memory to the other stores, and
// are cut beyond that. A quota that is too large by itself, for example for large values on disk, reserves nothing.
// Each member logs a warning in both cases.
//
// A store drops old history only when it applies a command. So the leader of an idle group proposes a command when a
// compaction is due. Every member logs a warning when its store is nearly full.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "zraft/host/machine_rules.h"
#include "zraft/host/store/default_quota.h"
#include "zraft/kv/revisions.h"
#include "zraft/kv/store.h"
#include "zraft/node/memory_account.h"

namespace zraft::host {

// The memory for the stores of a host, shared by its shards.
struct StoreMemoryPool {
  // `its_account` tracks the node's memory use and limit, and may be null. With an account, the pool's total scales
  // with the node's limit. The pool's free memory then excludes the node's reserve for deleting all keys
  // (MemoryKind::reserve).
  explicit StoreMemoryPool(std::uint64_t quota_bytes, std::shared_ptr<const node::MemoryAccount> its_account = nullptr);
  [[nodiscard]] node::Room now() const;
  // The memory limit that a node needs to hold all stores of the pool with a safe margin. 0 if `account` is null.
  [[nodiscard]] std::uint64_t memory_needed() const;
  [[nodiscard]] std::int64_t total() const;
  [[nodiscard]] std::int64_t reservable() const { return total() / 8 * 7; }

  const std::shared_ptr<const node::MemoryAccount> account;
  const std::int64_t first_limit;  // the node's memory limit when the pool was created
  const std::int64_t first_total;
  std::atomic<std::int64_t> used = 0;
  // The part of `used` that belongs to stores that may use twice their default quota
  // (kv::StoreUsage::has_chosen_quota).
  std::atomic<std::int64_t> doubled = 0;
  std::atomic<std::int64_t> claimed = 0;   // the memory that stores reserve for quotas set by an operator
  std::atomic<std::int64_t> unfilled = 0;  // the part of `claimed` that is not used yet
  std::atomic<int> stores = 0;  // the number of stores, without the internal store of the access roles (`_roles`)
};

// Prepares a command that the node itself proposes to its store. If authentication is on, adds a prefix that names the
// node as the caller.
[[nodiscard]] Bytes from_node(const kv::StoreUsage& store, Bytes command);

class QuotaManager {
 public:
  // The arguments must outlive this object. The caller keeps `usage` up to date with the store.
  QuotaManager(const MachineRules::Member& member, const kv::StoreUsage& usage);
  ~QuotaManager();

  // Call when the member has applied entries or a snapshot.
  void on_applied();
  // Returns the store's quota; 0 means no quota. If no quota is set yet, returns the default quota that the leader
  // would derive from the members' memory.
  [[nodiscard]] std::uint64_t quota() const;
  // The store's memory limit, or the default limit that the leader would set. 0 means no limit.
  [[nodiscard]] std::uint64_t memory_limit() const;
  // True if an operator has set the store's quota, but the node cannot reserve the memory for that quota. Other stores
  // of the node may then take this memory. False if the node has no other store.
  [[nodiscard]] bool lacks_reserve() const;
  [[nodiscard]] std::vector<raft::NodeId> too_small() const { return default_quota().too_small; }
  [[nodiscard]] std::uint64_t memory_needed() const { return room_ == nullptr ? 0 : room_->memory_needed(); }

 private:
  struct Report {
    std::int64_t left = 0;
    std::uint64_t bytes = 0;  // the size of this store at the time of the report
  };

  [[nodiscard]] DefaultQuota default_quota() const;
  [[nodiscard]] std::optional<node::Room> room_of(raft::NodeId member) const;
  [[nodiscard]] std::optional<node::Room> without_reserve_of_others(std::optional<node::Room> room) const;
  [[nodiscard]] std::uint64_t recent_bytes() const;
  void note_reports(bool shrinks);
  void count(std::uint64_t bytes, bool is_doubled, std::uint64_t chosen_quota);
  void warn(const kv::StoreUsage& usage);
  void warn_of_reserve();
  void warn_of(std::vector<raft::NodeId> too_small);
  void say(LogLevel level, const std::string& text) const { member_.shard.say(level, member_.entry, ": " + text); }
  void tend();
  void propose(const kv::RevisionCommand& command);

  const MachineRules::Member& member_;
  const kv::StoreUsage& usage_;
  node::Loop& loop_ = member_.shard.loop;
  node::Node& node_ = member_.node;
  StoreMemoryPool* const room_ = member_.shard.host.room.get();
  std::uint64_t bytes_ = 0;    // this store's size in memory, as counted in StoreMemoryPool::used
  std::uint64_t doubled_ = 0;  // this store's part of StoreMemoryPool::doubled: either all of `bytes_`, or 0
  std::uint64_t claimed_ = 0;  // this store's parts of StoreMemoryPool::claimed and StoreMemoryPool::unfilled
  std::uint64_t unfilled_ = 0;
  // The store's size before it last shrank. recent_bytes() uses this size until `peak_until_`.
  std::uint64_t peak_bytes_ = 0;
  Instant peak_until_;
  // The members' reports of free memory that are outdated, because they date from before the store shrank.
  std::map<raft::NodeId, Report> reports_;
  std::vector<raft::NodeId> told_small_;
  const Instant began_ = loop_.now();
  bool has_warned_ = false;
  bool has_warned_of_reserve_ = false;
  bool is_proposing_ = false;
  node::TimerId timer_;
  Instant timer_due_;
  node::Lifetime lifetime_;
};

}  // namespace zraft::host
