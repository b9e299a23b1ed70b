// SPDX-License-Identifier: Apache-2.0
//
// The store of the backend `memory`: keys and leases (contents.h), the quota (quota.h), the accounts, and the rule that
// numbers the revisions. The store also keeps an index of the keys of each owner, which snapshots do not contain.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "zraft/kv/account_table.h"
#include "zraft/kv/store.h"
#include "zraft/machines/store/contents.h"
#include "zraft/machines/store/kv_store.h"
#include "zraft/machines/store/last_decoded.h"
#include "zraft/machines/store/quota.h"
#include "zraft/machines/store/token_table.h"
#include "zraft/machines/store/value_disk.h"
#include "zraft/node/large_state.h"

namespace zraft::machines {

// The owner number that marks a stand-in. A stand-in is an item without a value, which an import creates in place of an
// item that etcd has compacted away (store_import.h). The number is that of lease 0, which never exists.
constexpr std::uint64_t owner_of_stand_in = kv::lease_bit;

class MemoryStore final : public KvStore {
 public:
  // With `is_counted`, the store numbers its revisions as etcd does, and keeps a history from the start.
  explicit MemoryStore(bool is_counted = false, std::shared_ptr<ValueDisk> disk = std::make_shared<ValueDisk>());

  Result<> visit(Keys keys, kv::Revision revision, const Visit& visit) const override;
  [[nodiscard]] Result<std::int64_t> count(Keys keys, kv::Revision revision) const override;
  [[nodiscard]] Result<std::vector<Bytes>> owned_by(std::uint64_t owner) const override;
  [[nodiscard]] std::optional<BytesView> first_owned(std::uint64_t owner) const override {
    return first_owned(owner, {});
  }
  Result<bool> put(const KvItem& item, std::shared_ptr<const void> buffer) override;
  bool put(CowMap::NewItem item);  // like the overload above, but also accepts a value that is on disk
  Result<bool> erase(BytesView key) override;
  [[nodiscard]] bool can_list_changes() const override { return may_list_changes_ && values().has_history(); }
  void list_changes(std::uint64_t first, bool have_expired) override;
  std::uint64_t begin_change(raft::Index entry) override;
  [[nodiscard]] std::uint64_t revision_after(raft::Index entry) const override;
  [[nodiscard]] kv::Revision revision() const override { return values().revision(); }
  [[nodiscard]] kv::Revision compacted() const override { return values().compacted(); }
  [[nodiscard]] std::optional<std::uint64_t> owner_of(std::int64_t lease) const override;
  [[nodiscard]] kv::Limit limit_for(const Demand& demand) const override { return quota_.limit_for(contents_, demand); }
  void note_demand(const Demand& demand, kv::Limit limit) override;
  [[nodiscard]] bool names_limits() const override;
  void forget_refusal() { refused_.reset(); }
  [[nodiscard]] std::optional<std::size_t> result_limit() const override;

  // Called at the start of every log entry, to note its index, time and group version.
  void begin_entry(const node::LogEntry& entry);
  // Call begin_changes() before a log entry is applied, and end_changes() after it (node::LargeState). end_changes()
  // normally returns null. If the entry's changes were too large to copy into watch events, it returns a function that
  // lists them from the history.
  void begin_changes() { may_list_changes_ = true; }
  [[nodiscard]] node::LongChanges end_changes();
  // Removes expired tokens, compacts the history according to the retention, and calls free_compacted(changes_max).
  void forget(ClusterTime time, std::size_t changes_max);
  void free_compacted(std::size_t changes_max);
  // Frees the compacted history now, except what keep_changes_from() keeps. Also makes the next snapshot free as much
  // disk space as possible (node::LargeState::tidy()). Does nothing before group version 11.
  void tidy();
  // Call at the start of each snapshot. Returns true if the snapshot should free as much disk space as possible. After
  // tidy(), the result stays true until a snapshot leaves no more space to free.
  [[nodiscard]] bool begin_snapshot();
  [[nodiscard]] const std::shared_ptr<ValueDisk>& disk() const { return disk_; }
  // Until the next call, no change from this revision on is freed.
  void keep_changes_from(kv::Revision revision);
  // The number of puts and deletions since the store was created or restored.
  [[nodiscard]] std::uint64_t changed_keys() const { return puts_ + deletions_; }
  void begin_history(raft::Index entry);  // does nothing if the store already has a history
  [[nodiscard]] const node::LogEntry& entry() const { return entry_; }
  // The cluster time at which the current term began, or 0 if it began before the restored snapshot.
  [[nodiscard]] ClusterTime term_began() const { return term_began_; }
  [[nodiscard]] bool is_counted() const { return is_counted_; }
  [[nodiscard]] std::size_t count_owned_by(std::uint64_t owner) const;
  // The first key of this owner that is not before `from`.
  [[nodiscard]] std::optional<BytesView> first_owned(std::uint64_t owner, BytesView from) const;
  // Returns the values of KvItem::owner that the keys of a lease may have, in a group of this version.
  [[nodiscard]] std::vector<std::uint64_t> owners_of(std::int64_t lease, std::uint16_t version) const;
  [[nodiscard]] kv::StoreUsage usage() const;
  [[nodiscard]] std::vector<Bytes> root_users() const;
  [[nodiscard]] node::SnapshotNeeds snapshot_needs() const;

  [[nodiscard]] VersionedMap& values() { return contents_.values; }
  [[nodiscard]] const VersionedMap& values() const { return contents_.values; }
  [[nodiscard]] LeaseTable& leases() { return contents_.leases; }
  [[nodiscard]] const LeaseTable& leases() const { return contents_.leases; }
  [[nodiscard]] const Contents& contents() const { return contents_; }
  void set_contents(Contents contents);  // requires: the store has no keys
  [[nodiscard]] Quota& quota() { return quota_; }
  [[nodiscard]] const Quota& quota() const { return quota_; }
  [[nodiscard]] kv::AccountTable& accounts() { return accounts_; }
  [[nodiscard]] const kv::AccountTable& accounts() const { return accounts_; }
  [[nodiscard]] TokenTable& tokens() { return tokens_; }
  [[nodiscard]] const TokenTable& tokens() const { return tokens_; }
  // Returns the number of changes to the accounts so far, or 0 if authentication is off.
  [[nodiscard]] std::uint64_t account_changes() const {
    return accounts_.accounts().is_on ? accounts_.accounts().changes : 0;
  }

  // Returns a copy of the store that serves only range reads, at all readable revisions. Another thread may read the
  // copy.
  [[nodiscard]] MemoryStore frozen();
  [[nodiscard]] MemoryStore frozen_with_unfreed();  // like frozen(), but also reads compacted revisions not freed yet
  // The group version, which decides the format of a snapshot. After a restore, it may be too low until the next entry.
  [[nodiscard]] std::uint16_t version() const;
  // Completes a restore with three values from the snapshot: whether revisions are numbered as in etcd, the index of
  // its last entry, and the group version that its format implies.
  void set_origin(bool is_counted, raft::Index last, std::uint16_t version);

  // Both functions return the decoded message, which is cached and valid until the next call.
  [[nodiscard]] const Result<kv::RevisionCommand>& command_in(BytesView bytes) const { return command_.of(bytes); }
  [[nodiscard]] const Result<kv::RevisionQuery>& query_in(BytesView bytes) const { return query_.of(bytes); }

 private:
  [[nodiscard]] std::uint64_t spared_bytes() const;
  [[nodiscard]] bool spares_too_much() const;
  [[nodiscard]] std::optional<ClusterTime> next_freeing() const;
  [[nodiscard]] std::optional<std::uint64_t> snapshot_after(std::uint64_t memory) const;
  void compact_if_restored(std::uint64_t entry);
  void gain(std::uint64_t owner, BytesView key);
  void lose(std::uint64_t owner, BytesView key);

  std::shared_ptr<ValueDisk> disk_;
  Contents contents_;
  Quota quota_;
  kv::AccountTable accounts_;
  TokenTable tokens_;
  bool is_counted_;
  // The group is at least at this version, judging by the format of the restored snapshot.
  std::uint16_t restored_version_ = 0;
  // In a copy made by frozen(), the result_limit() of the original. The copy has no quota from which to compute it.
  std::optional<std::size_t> frozen_result_limit_;
  node::LogEntry entry_;
  ClusterTime term_began_;
  ClusterTime last_command_;
  kv::Revision kept_ = INT64_MAX;
  ClusterTime last_freed_;  // the time of the last command that freed a large batch of compacted changes
  // The revision of a recent compaction whose dropped changes stay in memory for lagging watches. They stay for
  // `sparing_time`, counted from `spared_since_`.
  kv::Revision spared_ = -1;
  ClusterTime spared_since_;
  // The newest compacted revision whose `sparing_time` is over, so that the changes before it may all be freed.
  kv::Revision unspared_ = -1;
  std::uint64_t unsaved_bytes_ = 0;  // size of the large values put since the last snapshot began
  // The part of `unsaved_bytes_` from puts with `keeps_value`. The log entries of such puts do not contain the value.
  std::uint64_t unlogged_bytes_ = 0;
  // The part of `unsaved_bytes_` that the store copied, instead of pointing into the buffer of a log entry.
  std::uint64_t copied_bytes_ = 0;
  bool is_tidied_ = false;
  bool was_tidied_ = false;  // true if the latest snapshot was told to free as much disk space as possible
  bool may_list_changes_ = false;
  node::LongChanges long_changes_;
  std::uint64_t puts_ = 0;  // the number of puts, for metrics; not part of the replicated state
  std::uint64_t deletions_ = 0;
  std::optional<Demand> refused_;  // the last refused write, for usage()
  raft::Index refused_index_;
  // The keys of each owner. Invariant: each key that has an owner is in exactly that owner's set, and no set is empty.
  std::map<std::uint64_t, std::set<Bytes, std::less<>>> owned_;
  mutable LastDecoded<kv::RevisionCommand, kv::decode_revision_command> command_;
  mutable LastDecoded<kv::RevisionQuery, kv::decode_revision_query> query_;
};

}  // namespace zraft::machines
