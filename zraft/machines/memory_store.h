// SPDX-License-Identifier: Apache-2.0
//
// The items of the backend `memory`. A snapshot holds the map by one reference (versioned_map.h) and writes it away
// from the loop, in the format of kv_file.h, or with a history in that of history_file.h. Each item names its owner.
// An index of the keys of each owner stands beside them and is not part of a snapshot. It takes some 100 bytes and the
// key again for each key that has an owner.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "zraft/machines/kv_rules.h"
#include "zraft/machines/versioned_map.h"

namespace zraft::machines {

// Before the changes of an entry, call values().begin_entry().
class MemoryStore final : public KvStore {
 public:
  [[nodiscard]] Result<std::optional<kv::Found>> get(BytesView key) const override;
  Result<bool> put(const KvItem& item) override;
  Result<bool> erase(BytesView key) override;
  [[nodiscard]] Result<std::vector<Bytes>> owned_by(std::uint64_t owner) const override;
  Result<> walk(BytesView prefix, BytesView start_after,
                const std::function<bool(const KvItem&)>& visit) const override;
  [[nodiscard]] Result<std::uint64_t> count(BytesView prefix) const override;

  // See node::StateMachine::begin_entry().
  void begin_entry(const node::LogEntry& entry);
  void begin_history();  // does nothing if there is one
  [[nodiscard]] const node::LogEntry& entry() const { return entry_; }
  [[nodiscard]] ClusterTime term_began() const { return term_began_; }  // 0: before the snapshot

  [[nodiscard]] VersionedMap& values() { return values_; }
  [[nodiscard]] const VersionedMap& values() const { return values_; }
  // Visits all keys, to find those with an owner.
  void replace(VersionedMap values);

 private:
  void gain(std::uint64_t owner, BytesView key);
  void lose(std::uint64_t owner, BytesView key);

  VersionedMap values_;
  node::LogEntry entry_;
  ClusterTime term_began_;
  // Law: a key is here under its owner, if it has one, and nowhere else; no set is empty.
  std::map<std::uint64_t, std::set<Bytes, std::less<>>> owned_;
};

}  // namespace zraft::machines
