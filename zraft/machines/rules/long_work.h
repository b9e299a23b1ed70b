// SPDX-License-Identifier: Apache-2.0
//
// Estimates which requests to the backend `memory` would block the node's event loop for too long (node/large_state.h).
// The estimate counts the keys that a request may visit, in both branches of each transaction. It uses the tree's
// counts and reads no keys. Native queries (kv/messages.h) are never long, because they only count or return one page.
//
// A command is also long if a value that it may need is not in memory. A query detects such values by running as a
// trial (value_reader.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/kv/store.h"
#include "zraft/machines/kv_limits.h"
#include "zraft/machines/rules/held_states.h"
#include "zraft/machines/store/memory_store.h"
#include "zraft/node/large_state.h"

namespace zraft::machines {

class LongWork final : public node::LargeState, public kv::Store {
 public:
  // Requires: `store`, `holds` and `values` outlive this object, and store.disk() never changes.
  LongWork(MemoryStore& store, HeldStates& holds, ValueReader& values, const KvLimits& limits)
      : store_(store),
        holds_(holds),
        values_(values),
        disk_(store.disk()),
        steps_max_(limits.steps_on_loop_max),
        has_checkpoints_(limits.has_lease_checkpoints) {}

  [[nodiscard]] bool is_long_command(BytesView command) const override;
  [[nodiscard]] bool is_long_expiry(node::SessionId session) const override;
  [[nodiscard]] bool is_long_query(BytesView query) const override;
  [[nodiscard]] node::FrozenQuery freeze(BytesView query) override;
  void begin_changes() override { store_.begin_changes(); }
  [[nodiscard]] node::LongChanges end_changes() override { return store_.end_changes(); }
  [[nodiscard]] node::SnapshotNeeds needs() const override { return store_.snapshot_needs(); }

  [[nodiscard]] kv::Store* store() override { return this; }
  [[nodiscard]] kv::StoreUsage usage() const override { return store_.usage(); }
  [[nodiscard]] std::vector<Bytes> root_users() const override { return store_.root_users(); }
  void on_answered(std::uint64_t first, ClusterTime now) override {
    store_.leases().count_from(static_cast<kv::Renewal>(first), now);
  }
  [[nodiscard]] std::vector<Bytes> ends_of_leases(ClusterTime now, ClusterTime since) override;

  void begin_trial(std::shared_ptr<node::Fetch> fetched) override { values_.begin_trial(std::move(fetched)); }
  [[nodiscard]] std::shared_ptr<node::Fetch> end_trial() override { return values_.end_trial(); }
  void tidy() override { store_.tidy(); }
  void discard() override { store_ = MemoryStore(false, disk_); }
  [[nodiscard]] std::optional<Error> damage() const override { return disk_->damage(); }
  [[nodiscard]] std::vector<std::string> take_corrected_parts() override { return disk_->take_corrected(); }
  [[nodiscard]] MoveOnlyFunction<void()> take_chore() override;
  [[nodiscard]] bool adds_data(BytesView command) const override;
  [[nodiscard]] bool outlives_deadline(BytesView command) const override;  // true for a renewal of leases

 private:
  [[nodiscard]] bool has_many_steps(BytesView command) const;
  // The overloads of touch_values() read the values that a command may need, and stop at the first value that is not in
  // memory.
  void touch_values(BytesView command) const;
  void touch_values(const kv::Txn& operations) const;
  void touch_values(Keys keys, kv::Revision revision = 0) const;
  [[nodiscard]] bool is_long_native(BytesView command) const;
  [[nodiscard]] std::uint64_t keys_of(std::int64_t lease) const;
  // Adds the estimated cost of the operations to `steps`. Stops early once `steps` exceeds the limit.
  void add_steps(const MemoryStore& store, const kv::Txn& operations, std::uint64_t& steps) const;
  [[nodiscard]] node::FrozenQuery freeze_hold(const kv::Hold& hold);

  MemoryStore& store_;
  HeldStates& holds_;
  ValueReader& values_;
  const std::shared_ptr<ValueDisk> disk_;
  const std::size_t steps_max_;
  const bool has_checkpoints_;
};

}  // namespace zraft::machines
