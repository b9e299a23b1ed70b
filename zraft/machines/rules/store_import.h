// SPDX-License-Identifier: Apache-2.0
//
// Fills a store of the backend `memory-counted` with the history of another system, and returns it as the first
// snapshot of a group. The revisions stay as they are. Call add() for all changes, end_history(), apply() for leases
// and later commands, and finish(). Any input is safe.
//
// A store derives a key's create revision and write count from the key's previous item. For changes at the compacted
// revision that item is gone, so the import adds a placeholder without a value, which nobody can read.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "zraft/machines/store/memory_store.h"

namespace zraft::machines {

class StoreImport {
 public:
  static constexpr kv::Revision revision_max = std::int64_t{1} << 55;
  static constexpr std::int64_t lease_seconds_max = 9'000'000'000;

  // `compacted`: the oldest readable revision; -1: all. Requires: compacted <= revision_max.
  explicit StoreImport(kv::Revision compacted);

  // Call add() in the order of the changes. Changes before the compacted revision only build the first state, and may
  // have gaps. Both functions return false for an impossible change; the import cannot continue then.
  [[nodiscard]] bool add(const kv::ChangeOfKey& change);
  [[nodiscard]] bool end_history();
  void set_accounts(kv::AccountTable accounts) { store_->accounts() = std::move(accounts); }
  // Runs the command without a quota. A refusal that etcd would also give is not an error. Errors: unsupported.
  [[nodiscard]] Result<> apply(kv::RevisionCommand command, const kv::Caller& caller = {kv::Caller::Kind::node});

  [[nodiscard]] const MemoryStore& store() const { return *store_; }

  struct Finished {
    raft::Index index;  // index of the snapshot, whose cluster time is 0
    // Both tasks write the same files. The store's memory is freed when both have run.
    node::SnapshotTask write;
    node::SnapshotTask write_again;
    std::string summary;  // describes the import for users
  };
  // `quota`: the default quota that the group will have; 0: none. If the default retention would drop imported history
  // under that quota, the store gets a retention by size.
  [[nodiscard]] Finished finish(std::uint64_t quota) &&;

 private:
  void set_first(const kv::ChangeOfKey& change);
  void prepare_first(const kv::ChangeOfKey& change);
  [[nodiscard]] bool record(const kv::ChangeOfKey& change);
  void begin_entry();

  kv::Revision compacted_;
  kv::Revision last_ = 2;                      // revision of the last change so far
  CowMap first_;                               // the state before the compacted revision
  std::vector<kv::ChangeOfKey> at_compacted_;  // these changes wait until `first_` is complete
  bool is_first_complete_ = false;
  std::unique_ptr<MemoryStore> store_;
  raft::Index index_;
};

}  // namespace zraft::machines
