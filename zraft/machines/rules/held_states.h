// SPDX-License-Identifier: Apache-2.0
//
// The states that one member holds for long reads, such as a snapshot for a client of etcd (kv::Hold). A held state is
// a frozen copy of the store, so no later write or compaction changes it. It costs the memory that the store would
// have freed meanwhile, which is at most the size of the store when it was frozen.
//
// No command, digest or snapshot depends on a hold. A hold can end at any time, and its reader then gets `compacted`:
//   - it was not read for `patience`, or not frozen within `keeping_time`
//   - there are `holds_max` others
//   - it is the oldest, and all together cost more than half the default quota and what the store leaves free. Without
//     that quota, or before version 11: more than the quota of the memory, and than the largest of them
//   - it is the oldest, and the node has no memory for what all together cost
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
  static constexpr Duration patience = Duration::seconds(150);  // for readers that have died; others release earlier
  static constexpr Duration keeping_time = Duration::seconds(15);

  // Requires: the store outlives this object.
  explicit HeldStates(MemoryStore& store, const node::Allowance& memory = {}) : store_(store), memory_(memory) {}

  [[nodiscard]] Result<kv::RevisionAnswer> answer(const kv::Hold& query, ValueReader& values);
  // Ends the holds that are over a limit. Call on_command() before the store frees anything for a command.
  void on_command(ClusterTime time);
  // Call when the store has got the contents of a snapshot.
  void on_restored();

  // Returns null if there is no such frozen state. Any thread may read the state.
  [[nodiscard]] std::shared_ptr<const MemoryStore> use(std::uint64_t id);
  [[nodiscard]] const MemoryStore* find(std::uint64_t id) const;
  // Ends the hold. Whoever drops the result frees the memory.
  std::shared_ptr<const MemoryStore> release(std::uint64_t id);
  // The changes of the store since the state was frozen. Its release frees at most as many items, or all its own.
  [[nodiscard]] std::uint64_t changes_since(std::uint64_t id) const;

 private:
  // What the store has done so far.
  struct Progress {
    std::uint64_t freed_bytes = 0;  // of memory
    std::uint64_t changed_keys = 0;
  };
  struct Held {
    std::uint64_t id = 0;
    std::shared_ptr<const MemoryStore> state = {};  // null: not frozen yet
    kv::Revision kept = INT64_MAX;                  // until it is frozen, the store frees no change from here on
    std::uint64_t bytes = 0;                        // the size of the store at the beginning
    std::uint64_t memory = 0;                       // and its memory
    Progress began = {};
    bool is_replaced = false;  // the store shares no memory with this state any more
    bool was_used = true;      // since the last command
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

// Runs the ranges of a step `read`. `state`: see HeldStates::use().
[[nodiscard]] Result<kv::RevisionAnswer> read_held(const MemoryStore* state, const kv::Txn& operations,
                                                   ValueReader& values);

}  // namespace zraft::machines
