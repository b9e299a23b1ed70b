// SPDX-License-Identifier: Apache-2.0
//
// The store of the backend `memory`: the keys with their history (versioned_map.h), the quota (quota.h), and the rule
// that numbers the revisions. An index lists the keys of each owner. It is not part of a snapshot.
//
// Since version 10 of the group, a snapshot has the files of part_files.h. Before, it has that of kv_file.h, or with a
// history that of history_file.h. Since version 7 it also has the file `settings`, with these fields (base/fields.h):
//
//   u16 1 (the format's version), boolean: revisions are counted, u64 index of the last entry, the fields of Quota
//
// If a setting follows etcd's rules, the format's version is 2, and the fields of kv::EtcdRules follow that number.
//
// Once it has had a user or a role, it also has the file `accounts`:
//
//   u16 1 (the format's version), the fields of kv::Accounts, a list of TokenTable::Token
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "zraft/kv/account_table.h"
#include "zraft/machines/kv_limits.h"
#include "zraft/machines/kv_store.h"
#include "zraft/machines/quota.h"
#include "zraft/machines/token_table.h"
#include "zraft/machines/versioned_map.h"
#include "zraft/node/large_state.h"

namespace zraft::machines {

constexpr const char* settings_file_name = "settings";
constexpr const char* accounts_file_name = "accounts";

// Of a version that only stands for one that an import did not have (store_import.h). No lease has the id 0.
constexpr std::uint64_t owner_of_stand_in = kv::lease_bit;

[[nodiscard]] KvItem view_of(const CowMap::Item& item);

class MemoryStore final : public KvStore {
 public:
  // A store that counts its revisions has a history from its start.
  explicit MemoryStore(bool is_counted = false);

  Result<> visit(Keys keys, kv::Revision revision, const Visit& visit) const override;
  [[nodiscard]] Result<std::int64_t> count(Keys keys, kv::Revision revision) const override;
  [[nodiscard]] Result<std::vector<Bytes>> owned_by(std::uint64_t owner) const override;
  Result<bool> put(const KvItem& item, std::shared_ptr<const void> buffer) override;
  Result<bool> erase(BytesView key) override;
  std::uint64_t begin_change(raft::Index entry) override;
  [[nodiscard]] std::uint64_t version_after(raft::Index entry) const override;
  [[nodiscard]] kv::Revision revision() const override { return values_.revision(); }
  [[nodiscard]] kv::Revision compacted() const override { return values_.compacted(); }
  [[nodiscard]] std::optional<std::uint64_t> owner_of(std::int64_t lease) const override;
  [[nodiscard]] bool has_room(std::int64_t growth) const override { return quota_.has_room(values_, growth); }
  [[nodiscard]] bool has_room_in_database(std::uint64_t bytes) const override {
    return quota_.has_room_in_database(values_, bytes);
  }

  // See node::StateMachine::begin_entry().
  void begin_entry(const node::LogEntry& entry);
  // Ends old tokens, compacts the history as the retention says, and frees at most so many old versions.
  void forget(ClusterTime time, std::size_t changes_max);
  void free_compacted(std::size_t changes_max) { values_.free_compacted(changes_max, spared_bytes(), kept_); }
  // Until the next call, no change from this revision on is freed.
  void keep_changes_from(kv::Revision revision);
  [[nodiscard]] std::uint64_t changed_keys() const { return puts_ + deletions_; }  // since the start or restore
  void begin_history(raft::Index entry);  // does nothing if there is one
  [[nodiscard]] const node::LogEntry& entry() const { return entry_; }
  [[nodiscard]] ClusterTime term_began() const { return term_began_; }  // 0: before the snapshot
  [[nodiscard]] bool is_counted() const { return is_counted_; }
  [[nodiscard]] std::size_t count_owned_by(std::uint64_t owner) const;
  // The first key of this owner that is not before `from`.
  [[nodiscard]] std::optional<BytesView> first_owned(std::uint64_t owner, BytesView from) const;
  // The numbers under which a lease owns keys, in a group of this version.
  [[nodiscard]] std::vector<std::uint64_t> owners_of(std::int64_t lease, std::uint16_t version) const;
  [[nodiscard]] std::vector<kv::LeaseState> page_of_leases(kv::Renewal after) const;  // see kv::ReadLeases
  [[nodiscard]] node::StateUsage usage() const;

  [[nodiscard]] VersionedMap& values() { return values_; }
  [[nodiscard]] const VersionedMap& values() const { return values_; }
  void set_values(VersionedMap values);  // requires: the store has no keys
  [[nodiscard]] Quota& quota() { return quota_; }
  [[nodiscard]] const Quota& quota() const { return quota_; }
  [[nodiscard]] kv::AccountTable& accounts() { return accounts_; }
  [[nodiscard]] const kv::AccountTable& accounts() const { return accounts_; }
  [[nodiscard]] TokenTable& tokens() { return tokens_; }
  [[nodiscard]] const TokenTable& tokens() const { return tokens_; }
  // See kv::Changes::account_changes.
  [[nodiscard]] std::uint64_t account_changes() const {
    return accounts_.accounts().is_on ? accounts_.accounts().changes : 0;
  }

  // A store that has only the ranges of this one, at all its revisions. Another thread may read it.
  [[nodiscard]] MemoryStore frozen();
  [[nodiscard]] MemoryStore frozen_with_unfreed();  // see VersionedMap
  // `part_bytes`: see KvLimits::snapshot_part_bytes.
  [[nodiscard]] node::SnapshotTask snapshot(std::size_t part_bytes = KvLimits().snapshot_part_bytes);
  // Errors: corrupt, unsupported, those of the reader.
  [[nodiscard]] static Result<MemoryStore> restored(node::SnapshotReader& reader);

 private:
  [[nodiscard]] bool has_parts() const;  // in its snapshots
  [[nodiscard]] std::uint64_t spared_bytes() const;
  void compact_if_restored(std::uint64_t entry);
  [[nodiscard]] Result<> read_accounts_file(node::SnapshotReader& reader);
  void gain(std::uint64_t owner, BytesView key);
  void lose(std::uint64_t owner, BytesView key);

  VersionedMap values_;
  Quota quota_;
  kv::AccountTable accounts_;
  TokenTable tokens_;
  bool is_counted_;
  bool is_restored_from_parts_ = false;  // so the group has their version, even before the next entry tells it
  node::LogEntry entry_;
  ClusterTime term_began_;
  ClusterTime last_command_;
  kv::Revision kept_ = INT64_MAX;
  std::uint64_t puts_ = 0;  // for metrics; not part of the state
  std::uint64_t deletions_ = 0;
  // Law: a key is here under its owner, if it has one, and nowhere else; no set is empty.
  std::map<std::uint64_t, std::set<Bytes, std::less<>>> owned_;
};

}  // namespace zraft::machines
