// SPDX-License-Identifier: Apache-2.0
//
// The states that one member holds for long reads, such as a snapshot for a client of etcd (kv::Hold). A held state is
// a frozen copy of the store, so no later write or compaction changes it. It costs the memory that the store would
// have freed meanwhile, which is at most the size of the store when it was frozen.
//
// No command, digest or snapshot depends on a hold. The store ends a hold in any of these cases, and its reader then
// gets the refusal `compacted`:
//   - The hold was not read for the time `idle_timeout`, or was not frozen within `keeping_time`.
//   - It is the oldest hold, and all holds together cost more than half the default quota plus the memory that the
//     store leaves free. Without a default quota, or before group version 11, the limit is the larger of
//     Quota::memory_quota() and the size of the largest held state.
//   - It is the oldest hold, and the node does not have the memory that all holds together cost.
// While there are `holds_max` holds, a new hold is refused with `no_space`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>

#include "zraft/kv/revisions.h"
#include "zraft/machines/store/memory_store.h"
#include "zraft/machines/store/value_reader.h"
#include "zraft/node/allowance.h"

namespace zraft::machines {

class HeldStates {
 public:
  static constexpr std::size_t holds_max = 256;
  // A hold keeps a frozen copy of the store for one reader. It ends if it is not read for this long, because the reader
  // may have died.
  static constexpr Duration idle_timeout = Duration::seconds(150);
  static constexpr Duration keeping_time = Duration::seconds(15);

  // Requires: the store outlives this object.
  explicit HeldStates(MemoryStore& store, const node::Allowance& memory = {}) : store_(store), memory_(memory) {}

  [[nodiscard]] Result<kv::RevisionAnswer> answer(const kv::Hold& query, ValueReader& values);
  // Ends the holds that have timed out or take too much memory. Call it for each command, before the store frees any
  // history.
  void on_command(ClusterTime time);
  // Call after the store was restored from a snapshot.
  void on_restored();

  // use() and find() return the frozen state of a hold, or null if there is none. use() also restarts the hold's idle
  // timeout. Any thread may read the state.
  [[nodiscard]] std::shared_ptr<const MemoryStore> use(std::uint64_t id);
  [[nodiscard]] const MemoryStore* find(std::uint64_t id) const;
  // Ends the hold and returns its state. The thread that drops the last reference frees the memory.
  std::shared_ptr<const MemoryStore> release(std::uint64_t id);
  // Estimates how many items release() would free for this hold. The estimate counts the keys changed and the history
  // freed since the hold's copy was made. If the store was restored meanwhile, it counts the whole copy.
  [[nodiscard]] std::uint64_t changes_since(std::uint64_t id) const;

 private:
  // The store's running totals, from which the memory cost of a hold is estimated.
  struct Progress {
    std::uint64_t freed_bytes = 0;  // the memory of all history freed so far, without values on disk
    std::uint64_t changed_keys = 0;
  };
  struct Held {
    std::uint64_t id = 0;
    // The held copy of the store. Null if the reader has only sent Step::keep so far.
    std::shared_ptr<const MemoryStore> state = {};
    // While `state` is null, the store must not free the changes from this revision on.
    kv::Revision kept = INT64_MAX;
    std::uint64_t bytes = 0;   // the size of the store when the hold began
    std::uint64_t memory = 0;  // the memory of the store when the hold began
    Progress began = {};
    // True if the store was since restored from a snapshot, and so no longer shares memory with `state`.
    bool is_replaced = false;
    bool was_used = true;  // the hold was created or read since the last command
    ClusterTime used = {};
  };

  [[nodiscard]] Progress progress() const;
  [[nodiscard]] std::uint64_t store_bytes() const;
  [[nodiscard]] std::uint64_t store_memory() const;
  [[nodiscard]] bool costs_too_much();

  MemoryStore& store_;
  const node::Allowance memory_;
  node::Allowance::Charge cost_{memory_};
  std::list<Held> holds_;  // oldest first
};

// Runs the range reads of a kv::Hold::Step::read on `state`, the result of HeldStates::use(). A null `state` gives the
// refusal `compacted`.
[[nodiscard]] Result<kv::RevisionAnswer> read_held(const MemoryStore* state, const kv::Txn& operations,
                                                   ValueReader& values);

}  // namespace zraft::machines
