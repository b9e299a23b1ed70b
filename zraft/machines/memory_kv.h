// SPDX-License-Identifier: Apache-2.0
//
// The built-in backend `memory`: a key-value store in an ordered map. A snapshot shares the map and writes it on
// another thread. Since version 11 of the group, values of more than 256 bytes then leave the memory, and are read from
// the snapshot. The store understands the commands and queries of kv/messages.h, and those of kv/revisions.h, the first
// of which begins the history of the keys.
//
// An index lists the keys that each session owns. It is not part of snapshots. It takes about 100 bytes plus the key
// for each key with an owner.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "zraft/machines/kv_limits.h"
#include "zraft/node/state_machine.h"

namespace zraft::node {
class Allowance;
}

namespace zraft::machines {

class HeldStates;
class MemoryStore;
class ValueCache;
class ValueReader;

// Memory for values on the disk that are read often. Several stores can share it, on any threads.
constexpr std::size_t value_cache_bytes_default = std::size_t{64} << 20;
[[nodiscard]] std::shared_ptr<ValueCache> make_value_cache(std::size_t bytes = value_cache_bytes_default);

// How a store numbers the versions of its keys. All members of a group must do it alike.
enum class Revisions : std::uint8_t {
  index,    // the index of the log entry
  counted,  // as in etcd: 1 when empty, and one more for each request that changes a key. The backend `memory-counted`
};

class MemoryKv : public node::StateMachine {
 public:
  // Creates an empty store. Requires: `cache` is not null.
  explicit MemoryKv(KvLimits limits = {}, Revisions revisions = Revisions::index,
                    std::shared_ptr<ValueCache> cache = make_value_cache());
  // For zraftd. `for_long_reads`: the memory of earlier states that are still read.
  MemoryKv(KvLimits limits, Revisions revisions, std::shared_ptr<ValueCache> cache,
           const node::Allowance& for_long_reads);
  ~MemoryKv() override;

  [[nodiscard]] Result<> admit(BytesView command) const override;
  [[nodiscard]] KeyFinder key_finder() const noexcept override;
  [[nodiscard]] std::uint16_t version_needed(BytesView command) const override;
  void begin_entry(const node::LogEntry& entry) override;
  node::Applied apply(const node::Command& command) override;
  node::Applied expire(raft::Index index, node::SessionId session) override;
  // Counting reads only a few keys, however many it counts.
  [[nodiscard]] Result<node::Queried> query(BytesView query) const override;

  // Shares the keys and their history with the task. Copies the leases, settings, users and tokens.
  Result<node::SnapshotTask> snapshot() override;
  // After an error the previous contents remain.
  Result<> restore(node::SnapshotReader& reader) override;

  [[nodiscard]] std::uint64_t state_digest() const override;
  [[nodiscard]] bool may_block() const override { return false; }
  [[nodiscard]] node::LargeState* large_state() noexcept override { return work_.get(); }
  // Stores with the same contents have the same digest, also with different backends. Reads all data. 0: it cannot.
  [[nodiscard]] std::uint64_t digest() const;
  [[nodiscard]] std::size_t size() const;  // number of keys

 private:
  [[nodiscard]] Result<node::Applied> apply_checked(const node::Command& command);

  const KvLimits limits_;
  const std::unique_ptr<MemoryStore> store_;
  const std::unique_ptr<HeldStates> holds_;
  const std::unique_ptr<ValueReader> values_;
  const std::unique_ptr<node::LargeState> work_;
};

}  // namespace zraft::machines
