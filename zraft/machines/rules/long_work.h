// SPDX-License-Identifier: Apache-2.0
//
// Tells the node which requests to the backend `memory` would block its loop too long (node/large_state.h). The
// estimate counts the keys that a request may visit, in both branches of each transaction. It uses the tree's counts
// and reads no keys. Native queries are short, because they only count or return one page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "zraft/machines/rules/held_states.h"
#include "zraft/machines/store/memory_store.h"
#include "zraft/node/large_state.h"

namespace zraft::machines {

class LongWork final : public node::LargeState {
 public:
  // Requires: the store and its holds outlive this object.
  LongWork(MemoryStore& store, HeldStates& holds, std::size_t steps_max)
      : store_(store), holds_(holds), steps_max_(steps_max) {}

  [[nodiscard]] bool is_long_command(BytesView command) const override;
  [[nodiscard]] bool is_long_expiry(node::SessionId session) const override;
  [[nodiscard]] bool is_long_query(BytesView query) const override;
  [[nodiscard]] node::FrozenQuery freeze(BytesView query) override;
  [[nodiscard]] node::StateUsage usage() const override { return store_.usage(); }
  void on_answered(raft::Index first, ClusterTime now) override {
    store_.leases().count_from(static_cast<kv::Renewal>(first.value), now);
  }
  [[nodiscard]] std::vector<Bytes> ends_of_leases(ClusterTime now, ClusterTime since) override;

 private:
  [[nodiscard]] bool is_long_native(BytesView command) const;
  [[nodiscard]] std::uint64_t keys_of(std::int64_t lease) const;
  // Adds the estimated cost of the operations to `steps`. Stops early once `steps` exceeds the limit.
  void add_steps(const MemoryStore& store, const kv::Txn& operations, std::uint64_t& steps) const;
  [[nodiscard]] node::FrozenQuery freeze_hold(const kv::Hold& hold);

  MemoryStore& store_;
  HeldStates& holds_;
  const std::size_t steps_max_;
};

}  // namespace zraft::machines
