// SPDX-License-Identifier: Apache-2.0
//
// See memory_store.h.
#include "zraft/machines/store/memory_store.h"

#include <algorithm>
#include <bit>
#include <utility>
#include <variant>

#include "zraft/base/versions.h"
#include "zraft/kv/messages.h"
#include "zraft/kv/put_view.h"
#include "zraft/machines/store/value_reader.h"
#include "zraft/raft/record.h"

namespace zraft::machines {
namespace {

// With more leases or more tokens than this, the store reports that copying it for a snapshot is slow.
constexpr std::size_t leases_copied_quickly = 10'000;
constexpr std::size_t account_bytes_copied_quickly = std::size_t{1} << 20;
constexpr Duration free_interval = Duration::seconds(1);
// The estimated cost of a snapshot is the size of the keys plus 1/32 of the size of the history. The history is cheap
// because a snapshot only counts the changes that are already on disk, whereas it must sort and list every key.
constexpr std::uint64_t history_work_divisor = 32;
// How long the newest compacted changes stay in memory for lagging watches (see `spared_bytes_max`). The time is
// limited because these changes can be costly: they keep value files open, and one deletion can keep many items alive.
constexpr Duration sparing_time = Duration::seconds(10);
// If more compacted history than this waits to be freed, the store asks for an extra command every `backlog_interval`,
// even while other commands arrive. Each extra command frees one batch of the history.
constexpr std::uint64_t long_backlog_bytes = std::uint64_t{64} << 20;
constexpr Duration backlog_interval = Duration::milliseconds(200);
constexpr std::size_t many_changes = 50'000;

// These three constants set how many bytes of new large values trigger a snapshot, which moves the values to disk. The
// threshold is 1/4 of the store's memory plus 1/128 of its data, but at least `unsaved_bytes_min`. A larger store thus
// takes its costlier snapshots less often, so the snapshot work per written byte stays constant.
constexpr std::uint64_t unsaved_bytes_min = std::uint64_t{8} << 20;
constexpr std::uint64_t unsaved_share_of_memory = 4;
constexpr std::uint64_t unsaved_share_of_data = 128;
// Replaces `unsaved_bytes_min` in a store without a history. Waiting longer pays off there, because a value that is
// overwritten before the snapshot is never written to it.
constexpr std::uint64_t unsaved_bytes_min_without_history = std::uint64_t{64} << 20;
constexpr std::uint64_t much_unsaved_bytes_min = std::uint64_t{128} << 20;

}  // namespace

MemoryStore::MemoryStore(bool is_counted, std::shared_ptr<ValueDisk> disk)
    : disk_(std::move(disk)), is_counted_(is_counted) {
  if (!is_counted) return;
  values().begin_history();
  quota_.begin(values());
}

// --- revisions ---

// Detects a restore from a backup, which leaves a large gap in the log indexes. The store then skips a gap of the same
// size in its revisions, and makes all earlier revisions unreadable. This avoids reusing revision numbers that clients
// saw after the backup was taken.
void MemoryStore::begin_entry(const node::LogEntry& entry) {
  const node::LogEntry before = std::exchange(entry_, entry);
  const std::uint64_t step = entry.index.value - std::min(entry.index, before.index).value;
  if (entry.begins_term && entry.term != before.term) {
    term_began_ = entry.time;
    leases().begin_term(entry.time);
  }
  if (entry.version >= versions::v11 && !quota_.has_values_on_disk()) {
    quota_.begin_values_on_disk();
    // If large values are in memory, requests a snapshot, which will move them to disk.
    disk_->set_waste(values().has_had_large_values());
  }
  if (!quota_.has_begun()) {
    if (entry.version < versions::v10) return;
    compact_if_restored(entry.index.value);
    quota_.begin(values());
  } else if (step >= raft::indexes_skipped_min && values().has_history()) {
    values().skip_to(kv::revision_of_number(is_counted_ ? kv::number_of(revision()) + step : entry.index.value));
  }
}

// Compacts the history up to the log index `entry` if the group was restored from a backup. A restore leaves a large
// gap in the log indexes. The previous entry's index is unknown here, so the oldest readable revision is used instead.
// An ordinary history is not mistaken for a gap, because its ten minutes (`history_age`) span fewer indexes.
void MemoryStore::compact_if_restored(std::uint64_t entry) {
  const std::uint64_t oldest = kv::number_of(std::max<kv::Revision>(compacted(), 0));
  const bool is_restored = values().has_history() && entry >= oldest + raft::indexes_skipped_min;
  if (is_restored) values().skip_to(kv::revision_of_number(entry));
}

// If the store already has keys, their earlier changes are unknown. The revisions before `entry` are then marked as
// compacted.
void MemoryStore::begin_history(raft::Index entry) {
  if (values().has_history()) return;
  values().begin_history();
  if (values().now().size() != 0) values().skip_to(kv::revision_of_number(entry.value));
  if (entry_.version >= versions::v10) compact_if_restored(entry.value);
}

std::uint64_t MemoryStore::begin_change(raft::Index entry) {
  const std::uint64_t next = is_counted_ ? kv::number_of(revision() + 1) : entry.value;
  values().begin_change(next, entry_.version < versions::v10);
  return next;
}

std::uint64_t MemoryStore::revision_after(raft::Index entry) const {
  return is_counted_ ? kv::number_of(revision()) : entry.value;
}

std::uint64_t MemoryStore::spared_bytes() const { return entry_.version < versions::v10 ? 0 : quota_.spared_bytes(); }

// Has no effect before group version 10. In those versions, all members must free the same changes at the same entry,
// because freeing affects the replicated size of the history (VersionedMap::begin_change).
void MemoryStore::keep_changes_from(kv::Revision revision) {
  kept_ = entry_.version < versions::v10 ? kv::Revision(INT64_MAX) : revision;
}

void MemoryStore::forget(ClusterTime time, std::size_t changes_max) {
  last_command_ = time;
  tokens_.end_until(time);
  quota_.forget(contents_, time);
  if (unspared_ == spared_ && spared_ != compacted()) {
    spared_ = compacted();
    spared_since_ = time;
  }
  if (time.ns - spared_since_.ns >= sparing_time.ns) unspared_ = spared_;
  free_compacted(changes_max);
}

bool MemoryStore::spares_too_much() const {
  return quota_.has_values_on_disk() && (values().has_had_large_values() || values().unfreed_bytes() > spared_bytes());
}

void MemoryStore::free_compacted(std::size_t changes_max) {
  if (changes_max >= many_changes) last_freed_ = last_command_;
  values().free_compacted(changes_max, spared_bytes(), kept_);
  if (!spares_too_much()) return;
  values().free_compacted(changes_max, 0, std::min(kept_, unspared_));
  if (compacted() <= std::min(kept_, unspared_)) values().free_replaced(changes_max);
}

void MemoryStore::tidy() {
  if (!quota_.has_values_on_disk()) return;
  is_tidied_ = true;
  unspared_ = spared_ = compacted();
  free_compacted(SIZE_MAX);
}

bool MemoryStore::begin_snapshot() {
  unsaved_bytes_ = unlogged_bytes_ = copied_bytes_ = 0;
  was_tidied_ = std::exchange(is_tidied_, false) || (was_tidied_ && disk_->has_waste());
  disk_->set_waste(false);
  return was_tidied_;
}

std::optional<ClusterTime> MemoryStore::next_freeing() const {
  const ClusterTime soon{last_command_.ns + free_interval.ns};
  if (values().can_free_compacted(spared_bytes())) {
    const bool is_long = values().unfreed_bytes() > quota_.history_bytes(values()) + long_backlog_bytes;
    return is_long ? ClusterTime{last_freed_.ns + backlog_interval.ns} : soon;
  }
  // Only a snapshot frees the disk space of obsolete records, and a new snapshot needs a new log entry. So ask for one.
  if (disk_->has_waste()) return soon;
  if (!spares_too_much() || (!values().can_free_compacted(0) && !values().can_free_replaced())) return std::nullopt;
  return std::max(soon, ClusterTime{spared_since_.ns + sparing_time.ns});
}

// Returns the log size at which a snapshot should move the large values from memory to disk, or nullopt if too few
// values would move. The result is rounded down to a power of two, so that members mostly take their snapshots at the
// same entries and write identical files.
std::optional<std::uint64_t> MemoryStore::snapshot_after(std::uint64_t memory) const {
  const bool has_history = values().has_history();
  const std::uint64_t work = memory / unsaved_share_of_memory + contents_.database_bytes() / unsaved_share_of_data;
  const std::uint64_t bytes =
      std::bit_floor(std::max(work, has_history ? unsaved_bytes_min : unsaved_bytes_min_without_history));
  const bool is_worth_it = unsaved_bytes_ >= bytes / 2 && (has_history || contents_.data_bytes() >= bytes);
  return is_worth_it ? std::optional(bytes) : std::nullopt;
}

node::SnapshotNeeds MemoryStore::snapshot_needs() const {
  node::SnapshotNeeds needs{.is_slow_to_copy = std::max(leases().size(), tokens_.size()) > leases_copied_quickly ||
                                               accounts_.bytes() > account_bytes_copied_quickly};
  if (!quota_.has_values_on_disk()) {
    if (version() < versions::v10) return needs;
    needs.snapshot_work = contents_.data_bytes() + quota_.history_bytes(values()) / history_work_divisor;
    return needs;
  }
  needs.snapshot_work = contents_.data_memory() + values().history_memory() / history_work_divisor;
  needs.snapshot_after = snapshot_after(contents_.data_memory() + values().history_memory());
  if (needs.snapshot_after) {
    needs.unsaved_percent = unsaved_bytes_ * 100 / std::max(2 * *needs.snapshot_after, much_unsaved_bytes_min);
  }
  needs.unlogged_bytes = unlogged_bytes_;
  needs.copied_bytes = copied_bytes_;
  needs.stored_bytes = contents_.database_bytes();
  needs.has_waste = disk_->has_waste();
  return needs;
}

std::vector<Bytes> MemoryStore::root_users() const {
  std::vector<Bytes> names;
  if (account_changes() == 0) return names;
  for (const kv::User& user : accounts().accounts().users) {
    if (std::ranges::count(user.roles, kv::root_name) != 0) names.push_back(user.name);
  }
  return names;
}

void MemoryStore::note_demand(const Demand& demand, kv::Limit limit) {
  if (limit != kv::Limit::none) {
    refused_ = demand;
    refused_index_ = entry_.index;
  } else if (demand.growth.bytes > 0) {
    refused_.reset();
  }
}

bool MemoryStore::names_limits() const { return entry_.version >= versions::v14; }

kv::StoreUsage MemoryStore::usage() const {
  constexpr std::int64_t small_write_bytes = 256;
  const Quota::Level level = quota_.level(contents_);
  kv::StoreUsage usage{.data_bytes = contents_.data_bytes(),
                       .history_bytes = quota_.history_bytes(values()),
                       .quota_bytes = level.limit};
  usage.keys = values().now().size();
  usage.puts = puts_;
  usage.deletions = deletions_;
  usage.counted_bytes = level.used;
  usage.chosen_quota = quota_.chosen_limit();
  const Quota::Level memory = quota_.memory_level(contents_);
  usage.counted_memory = memory.used;
  usage.memory_limit = memory.limit;
  usage.reached = limit_for({.growth = {small_write_bytes, small_write_bytes}, .database = small_write_bytes});
  if (refused_) {
    usage.reached_by_refused = limit_for(*refused_);
    usage.refused_bytes = refused_->database;
  }
  usage.refused_index = refused_index_.value;
  if (quota_.has_begun()) usage.default_quota = quota_.settings().default_quota;
  usage.memory_bytes = usage.data_bytes + usage.history_bytes;
  usage.held_bytes = usage.data_bytes + std::max(usage.history_bytes, values().held_memory());
  usage.deletion_bytes = values().deletion_memory();
  if (quota_.has_values_on_disk()) {
    usage.memory_bytes = contents_.data_memory() + values().history_memory();
    usage.held_bytes = contents_.data_memory() + values().held_memory();
    usage.has_chosen_quota = quota_.settings().chosen_quota != 0 && !quota_.etcd_rules().quota;
  }
  usage.held_bytes += accounts_.bytes() + tokens_.memory();
  if (is_counted_) usage.revision = kv::number_of(revision());
  usage.upkeep_at = next_freeing();
  if (!usage.upkeep_at) usage.upkeep_at = quota_.next_forget(contents_, last_command_);
  if (const std::optional<ClusterTime> end = tokens_.first_end()) {
    const ClusterTime due = std::max(*end, ClusterTime{last_command_.ns + free_interval.ns});
    usage.upkeep_at = std::min(usage.upkeep_at.value_or(due), due);
  }
  usage.lease_due = leases().first_due();
  usage.has_revisions = true;
  usage.has_history = values().has_history();
  usage.has_alarm = !quota_.alarms().empty();
  usage.account_changes = account_changes();
  return usage;
}

// --- keys ---

Result<> MemoryStore::visit(Keys keys, kv::Revision revision, const Visit& visit) const {
  values().visit(keys, revision, [&visit](const CowMap::Item& item) { return visit(item.view()); });
  return {};
}

Result<std::int64_t> MemoryStore::count(Keys keys, kv::Revision revision) const {
  return values().count(keys, revision);
}

Result<bool> MemoryStore::put(const KvItem& item, std::shared_ptr<const void> buffer) {
  CowMap::NewItem fresh{.key = item.key, .value = item.value, .owner = item.owner, .buffer = std::move(buffer)};
  if (item.large == nullptr) return put(std::move(fresh));
  unlogged_bytes_ += item.large->size();
  const std::variant<Piece, ValuePlace> kept = item.large->find();
  fresh.place = std::get_if<ValuePlace>(&kept);
  fresh.head = item.large->head();
  if (const auto* piece = std::get_if<Piece>(&kept)) {
    fresh.value = piece->bytes;
    fresh.buffer = piece->owner;
  } else {
    unsaved_bytes_ += item.large->size();
  }
  return put(std::move(fresh));
}

bool MemoryStore::put(CowMap::NewItem item) {
  ++puts_;
  if (item.value.size() > small_value_bytes) {
    unsaved_bytes_ += item.value.size();
    if (item.buffer == nullptr) copied_bytes_ += item.value.size();
  }
  const BytesView key = item.key;
  const std::uint64_t owner = item.owner;
  const auto owner_before = values().put(std::move(item));
  if (owner_before.value_or(0) != owner) {
    lose(owner_before.value_or(0), key);
    gain(owner, key);
  }
  return owner_before.has_value();
}

Result<bool> MemoryStore::erase(BytesView key) {
  const auto owner_before = values().erase(key);
  if (owner_before) ++deletions_;
  lose(owner_before.value_or(0), key);
  return owner_before.has_value();
}

// The callback in `long_changes_` reads a copy of the map, because later entries may compact the history before the
// callback runs.
void MemoryStore::list_changes(std::uint64_t first, bool have_expired) {
  long_changes_ = [then = std::make_shared<const VersionedMap>(values().copy()), first,
                   have_expired](const node::ShowChange& show) {
    const CowMap::Item* item = nullptr;
    const std::function<Result<Bytes>()> event = [&]() -> Result<Bytes> {
      if (item->is_deletion()) {
        return encode(kv::Event(kv::DeletedEvent{.version = item->revision(), .expired = have_expired}));
      }
      const Result<Piece> value = ValueReader().read(item->view());
      if (!value) return fail(value);
      return kv::encode_put_event(item->revision(), item->owner(), value->bytes);
    };
    Result<> shown;
    then->visit_changes(kv::revision_of_number(first), [&](const ChangeLog::Change& change) {
      item = change.now;
      return (shown = show(item->key(), event)).has_value();
    });
    return shown;
  };
}

node::LongChanges MemoryStore::end_changes() {
  may_list_changes_ = false;
  return std::exchange(long_changes_, nullptr);
}

// --- owners ---

void MemoryStore::gain(std::uint64_t owner, BytesView key) {
  if (owner != 0) owned_[owner].emplace(key);
}

void MemoryStore::lose(std::uint64_t owner, BytesView key) {
  if (owner == 0) return;
  const auto keys = owned_.find(owner);
  keys->second.erase(keys->second.find(key));
  if (keys->second.empty()) owned_.erase(keys);
}

Result<std::vector<Bytes>> MemoryStore::owned_by(std::uint64_t owner) const {
  const auto keys = owned_.find(owner);
  if (keys == owned_.end()) return std::vector<Bytes>();
  return std::vector<Bytes>(keys->second.begin(), keys->second.end());
}

std::size_t MemoryStore::count_owned_by(std::uint64_t owner) const {
  const auto keys = owned_.find(owner);
  return keys == owned_.end() ? 0 : keys->second.size();
}

std::optional<BytesView> MemoryStore::first_owned(std::uint64_t owner, BytesView from) const {
  const auto keys = owned_.find(owner);
  if (keys == owned_.end()) return std::nullopt;
  const auto key = keys->second.lower_bound(from);
  return key == keys->second.end() ? std::nullopt : std::optional<BytesView>(*key);
}

// A negative lease id can have two owner numbers (kv::owner_of_lease()). Keys attached before group version 10 still
// carry an old number, which ignores the id's sign bit. The old number also belongs to the positive id with the same
// other bits. If that positive lease exists, it owns those keys, and the result omits the old number.
std::vector<std::uint64_t> MemoryStore::owners_of(std::int64_t lease, std::uint16_t version) const {
  const std::uint64_t own = kv::owner_of_lease(lease, version);
  const std::uint64_t earlier = kv::owner_of_lease(lease, versions::v5);
  if (own == earlier || !values().has_history() || leases().find(kv::id_of_owner(earlier))) return {own};
  return {earlier, own};
}

std::optional<std::uint64_t> MemoryStore::owner_of(std::int64_t lease) const {
  if (!leases().find(lease)) return std::nullopt;
  return kv::owner_of_lease(lease, entry_.version);
}

// --- copies ---

MemoryStore MemoryStore::frozen() {
  MemoryStore copy(false, disk_);
  copy.values() = values().frozen();
  copy.frozen_result_limit_ = result_limit();
  return copy;
}

MemoryStore MemoryStore::frozen_with_unfreed() {
  MemoryStore copy(false, disk_);
  copy.values() = values().frozen_with_unfreed();
  return copy;
}

// Limits a result to a fraction of the default quota, because that quota reflects the members' memory. Results are
// costly: every member builds them, even when replaying its log, and they are copied several times on the way out.
std::optional<std::size_t> MemoryStore::result_limit() const {
  constexpr std::uint64_t share_of_quota = 16;
  constexpr std::uint64_t least = std::uint64_t{4} << 20;
  if (version() < versions::v12) return frozen_result_limit_;
  const std::uint64_t quota = quota_.settings().default_quota;
  return quota == 0 ? SIZE_MAX : static_cast<std::size_t>(std::max(quota / share_of_quota, least));
}

std::uint16_t MemoryStore::version() const { return std::max(restored_version_, entry_.version); }

void MemoryStore::set_origin(bool is_counted, raft::Index last, std::uint16_t version) {
  is_counted_ = is_counted;
  entry_.index = last;
  restored_version_ = version;
}

void MemoryStore::set_contents(Contents contents) {
  contents_ = std::move(contents);
  for (auto cursor = values().now().begin(); const CowMap::Item* item = cursor.item(); cursor.advance()) {
    gain(item->owner(), item->key());
  }
}

}  // namespace zraft::machines
