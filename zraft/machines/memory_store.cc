// SPDX-License-Identifier: Apache-2.0
//
// See memory_store.h. Only a restore can fail.
#include "zraft/machines/memory_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include "zraft/base/fields.h"
#include "zraft/machines/history_file.h"
#include "zraft/machines/kv_file.h"
#include "zraft/machines/part_files.h"
#include "zraft/raft/record.h"

namespace zraft::machines {
namespace {

constexpr std::uint16_t settings_file_version = 1;
constexpr std::uint16_t settings_file_version_of_etcd = 2;
constexpr std::size_t settings_file_bytes_max = 1024;
constexpr std::uint16_t accounts_file_version = 1;
constexpr std::size_t accounts_file_bytes_max = std::size_t{256} << 20;  // above the limits of accounts and tokens
constexpr std::size_t leases_copied_quickly = 10'000;                    // or tokens
constexpr std::size_t account_bytes_copied_quickly = std::size_t{1} << 20;
constexpr Duration free_interval = Duration::seconds(1);
// A snapshot in parts sorts and lists all keys, but it only counts the earlier changes of the history.
constexpr std::uint64_t history_work_divisor = 32;

Result<> write_unless_empty(node::SnapshotWriter& writer, const char* file, BytesView bytes) {
  if (bytes.empty()) return {};
  const Result<> begun = writer.begin(file);
  return begun ? writer.append(bytes) : begun;
}

// `files`: without the settings, the accounts, the table and the parts.
Result<VersionedMap> read_values(const std::vector<std::string>& files, bool has_parts, node::SnapshotReader& reader) {
  if (has_parts && files.empty()) return read_part_files({}, reader);
  if (files == std::vector<std::string>{history_file_name}) {
    Result<VersionedMap> values = read_history_file(reader);
    if (!values || !has_parts) return values;
    if (values->now().size() == 0 && values->changes() == 0) return read_part_files(std::move(*values), reader);
    return fail(Code::corrupt, "the snapshot has keys in parts and in the file history: fetch or take another one");
  }
  if (!has_parts && files == std::vector<std::string>{kv_file_name}) {
    Result<CowMap> values = read_kv_file(reader);
    if (!values) return fail(values);
    return VersionedMap(std::move(*values));
  }
  return fail(Code::corrupt,
              "the snapshot is not from the backend `memory`, because it has other files; use the backend that "
              "wrote it");
}

}  // namespace

KvItem view_of(const CowMap::Item& item) {
  return {.key = item.key(),
          .value = item.value(),
          .version = item.version(),
          .owner = item.owner(),
          .create_revision = item.create_revision(),
          .writes = item.writes()};
}

MemoryStore::MemoryStore(bool is_counted) : is_counted_(is_counted) {
  if (!is_counted) return;
  values_.begin_history();
  quota_.begin(values_);
}

// --- revisions ---

// A restore skips many indexes. Clients may have seen changes of the former group that the backup lacks. So the
// revisions skip as many, and the earlier ones can no longer be read.
void MemoryStore::begin_entry(const node::LogEntry& entry) {
  const std::uint64_t step = entry.index.value - std::min(entry.index, std::exchange(entry_, entry).index).value;
  if (entry.begins_term) term_began_ = entry.time;
  if (!quota_.has_begun()) {
    if (entry.version >= kv::version_of_restores) compact_if_restored(entry.index.value);
    if (entry.version >= kv::version_of_settings) quota_.begin(values_);
  } else if (step >= raft::indexes_skipped_min && values_.has_history()) {
    values_.skip_to(kv::revision_of_version(is_counted_ ? kv::version_of(revision()) + step : entry.index.value));
  }
}

// Without the index of the entry before the restore: it skips more indexes than a history of ten minutes can span.
void MemoryStore::compact_if_restored(std::uint64_t entry) {
  const std::uint64_t oldest = kv::version_of(std::max<kv::Revision>(compacted(), 0));
  const bool is_restored = values_.has_history() && entry >= oldest + raft::indexes_skipped_min;
  if (is_restored) values_.skip_to(kv::revision_of_version(entry));
}

// Keys that exist already have no known past. So their revisions before this entry cannot be read.
void MemoryStore::begin_history(raft::Index entry) {
  if (values_.has_history()) return;
  values_.begin_history();
  if (values_.now().size() != 0) values_.skip_to(kv::revision_of_version(entry.value));
  if (entry_.version >= kv::version_of_restores) compact_if_restored(entry.value);
}

std::uint64_t MemoryStore::begin_change(raft::Index entry) {
  const std::uint64_t version = is_counted_ ? kv::version_of(revision() + 1) : entry.value;
  values_.begin_change(version, entry_.version < version_of_sparing);
  return version;
}

std::uint64_t MemoryStore::version_after(raft::Index entry) const {
  return is_counted_ ? kv::version_of(revision()) : entry.value;
}

std::uint64_t MemoryStore::spared_bytes() const {
  return entry_.version < version_of_sparing ? 0 : quota_.spared_bytes();
}

// Before that version, what a member has freed changes what it counts (VersionedMap::begin_change).
void MemoryStore::keep_changes_from(kv::Revision revision) {
  kept_ = entry_.version < version_of_sparing ? kv::Revision(INT64_MAX) : revision;
}

void MemoryStore::forget(ClusterTime time, std::size_t changes_max) {
  last_command_ = time;
  tokens_.end_until(time);
  quota_.forget(values_, time);
  free_compacted(changes_max);
}

node::StateUsage MemoryStore::usage() const {
  const Quota::Level level = quota_.level(values_);
  node::StateUsage usage{.data_bytes = values_.data_bytes(),
                         .history_bytes = quota_.history_bytes(values_),
                         .quota_bytes = level.limit,
                         .is_slow_to_copy = values_.has_history() && values_.leases().size() > leases_copied_quickly};
  usage.keys = values_.now().size();
  usage.puts = puts_;
  usage.deletions = deletions_;
  usage.counted_bytes = level.used;
  if (quota_.has_begun()) usage.default_quota = quota_.settings().default_quota;
  if (has_parts()) usage.snapshot_work = usage.data_bytes + usage.history_bytes / history_work_divisor;
  if (is_counted_) usage.revision = kv::version_of(revision());
  usage.upkeep_at = values_.can_free_compacted(spared_bytes()) ? ClusterTime{last_command_.ns + free_interval.ns}
                                                               : quota_.next_forget(values_, last_command_);
  if (const std::optional<ClusterTime> end = tokens_.first_end()) {
    const ClusterTime due = std::max(*end, ClusterTime{last_command_.ns + free_interval.ns});
    usage.upkeep_at = std::min(usage.upkeep_at.value_or(due), due);
  }
  usage.is_slow_to_copy |= tokens_.size() > leases_copied_quickly || accounts_.bytes() > account_bytes_copied_quickly;
  usage.has_accounts = true;
  usage.account_changes = account_changes();
  return usage;
}

// --- keys ---

Result<> MemoryStore::visit(Keys keys, kv::Revision revision, const Visit& visit) const {
  values_.visit(keys, revision, [&visit](const CowMap::Item& item) { return visit(view_of(item)); });
  return {};
}

Result<std::int64_t> MemoryStore::count(Keys keys, kv::Revision revision) const {
  return values_.count(keys, revision);
}

Result<bool> MemoryStore::put(const KvItem& item, std::shared_ptr<const void> buffer) {
  ++puts_;
  const auto owner_before = values_.put(item.key, item.value, item.owner, std::move(buffer));
  if (owner_before.value_or(0) != item.owner) {
    lose(owner_before.value_or(0), item.key);
    gain(item.owner, item.key);
  }
  return owner_before.has_value();
}

Result<bool> MemoryStore::erase(BytesView key) {
  const auto owner_before = values_.erase(key);
  if (owner_before) ++deletions_;
  lose(owner_before.value_or(0), key);
  return owner_before.has_value();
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

// The keys that a negative id got before version 6 have the number of its twin. If the twin exists, they stay with it.
std::vector<std::uint64_t> MemoryStore::owners_of(std::int64_t lease, std::uint16_t version) const {
  const std::uint64_t own = kv::owner_of_lease(lease, version);
  const std::uint64_t earlier = kv::owner_of_lease(lease, kv::version_of_revisions);
  if (own == earlier || !values_.has_history() || values_.leases().find(kv::id_of_owner(earlier))) return {own};
  return {earlier, own};
}

std::vector<kv::LeaseState> MemoryStore::page_of_leases(kv::Renewal after) const {
  std::vector<kv::LeaseState> page;
  if (!values_.has_history()) return page;
  values_.leases().visit_after(after, [&page](const kv::LeaseState& lease) {
    // Leases with the same index stay together, because the next query continues after it.
    if (page.size() >= kv::ReadLeases::page_size && lease.renewed != page.back().renewed) return false;
    page.push_back(lease);
    return true;
  });
  return page;
}

std::optional<std::uint64_t> MemoryStore::owner_of(std::int64_t lease) const {
  if (!values_.has_history() || !values_.leases().find(lease)) return std::nullopt;
  return kv::owner_of_lease(lease, entry_.version);
}

// --- copies ---

MemoryStore MemoryStore::frozen() {
  MemoryStore copy;
  copy.values_ = values_.frozen();
  return copy;
}

MemoryStore MemoryStore::frozen_with_unfreed() {
  MemoryStore copy;
  copy.values_ = values_.frozen_with_unfreed();
  return copy;
}

bool MemoryStore::has_parts() const { return is_restored_from_parts_ || entry_.version >= version_of_parts; }

// An import needs the files in the order of their names.
node::SnapshotTask MemoryStore::snapshot(std::size_t part_bytes) {
  Bytes settings;
  if (const kv::EtcdRules& rules = quota_.etcd_rules(); rules != kv::EtcdRules()) {
    settings = encode_fields<OwnFields>(settings_file_version_of_etcd, rules, is_counted_, entry_.index, quota_);
  } else if (quota_.has_begun()) {
    settings = encode_fields<OwnFields>(settings_file_version, is_counted_, entry_.index, quota_);
  }
  Bytes accounts;
  if (accounts_.accounts().changes != 0) {
    accounts = encode_fields<OwnFields>(accounts_file_version, accounts_.accounts(), tokens_.all());
  }
  return [values = values_.copy(), settings = std::move(settings), accounts = std::move(accounts),
          has_parts = has_parts(), part_bytes](node::SnapshotWriter& writer) mutable -> Result<> {
    // Frees the memory here, and not on the thread that destroys the task.
    VersionedMap here = std::move(values);
    Result<> ok = write_unless_empty(writer, accounts_file_name, accounts);
    if (ok && here.has_history()) {
      ok = write_history_file(here, writer, has_parts ? HistoryKeys::in_parts : HistoryKeys::here);
    }
    if (ok && !here.has_history() && !has_parts) ok = write_kv_file(here.now(), writer);
    if (ok) ok = write_unless_empty(writer, settings_file_name, settings);
    return ok && has_parts ? write_part_files(std::move(here), part_bytes, writer) : ok;
  };
}

Result<> MemoryStore::read_accounts_file(node::SnapshotReader& reader) {
  const Result<std::uint64_t> size = reader.size(accounts_file_name);
  if (!size) return fail(size);
  const Result<Bytes> bytes = reader.read(accounts_file_name, 0, std::min<std::size_t>(*size, accounts_file_bytes_max));
  if (!bytes) return fail(bytes);
  std::uint16_t version = 0;
  kv::Accounts accounts;
  std::vector<TokenTable::Token> tokens;
  const bool is_valid = decode_fields<OwnFields>(*bytes, version, accounts, tokens) && accounts.changes != 0;
  if (version > accounts_file_version) {
    return fail(Code::unsupported,
                "the file accounts of the snapshot has version " + std::to_string(version) + ": run a newer build");
  }
  std::optional<kv::AccountTable> table = is_valid ? kv::AccountTable::of(std::move(accounts)) : std::nullopt;
  if (!table) {
    return fail(Code::corrupt, "the file accounts of the snapshot is invalid: fetch or take another snapshot");
  }
  accounts_ = std::move(*table);
  for (TokenTable::Token& token : tokens) tokens_.add(std::move(token));
  return {};
}

Result<MemoryStore> MemoryStore::restored(node::SnapshotReader& reader) {
  MemoryStore store;
  std::vector<std::string> files = reader.files();
  store.is_restored_from_parts_ = std::erase(files, table_file_name) != 0;
  if (store.is_restored_from_parts_) {
    std::erase_if(files, [](const std::string& file) { return file.starts_with(node::snapshot_part_prefix); });
  }
  if (std::erase(files, accounts_file_name) != 0) {
    if (const Result<> read = store.read_accounts_file(reader); !read) return fail(read);
  }
  if (std::erase(files, settings_file_name) != 0) {
    const Result<Bytes> bytes = reader.read(settings_file_name, 0, settings_file_bytes_max);
    if (!bytes) return fail(bytes);
    std::uint16_t version = Decoder(*bytes).u16();
    const auto decode = [&](auto&... first) {
      return decode_fields<OwnFields>(*bytes, first..., store.is_counted_, store.entry_.index, store.quota_);
    };
    const bool is_valid =
        version == settings_file_version_of_etcd ? decode(version, store.quota_.etcd_rules()) : decode(version);
    if (version > settings_file_version_of_etcd) {
      return fail(Code::unsupported, "the file settings of the snapshot has version " + std::to_string(version) +
                                         ": run a newer build");
    }
    if (!is_valid || (store.is_counted_ && files != std::vector<std::string>{history_file_name})) {
      return fail(Code::corrupt, "the file settings of the snapshot is invalid: fetch or take another snapshot");
    }
  }
  Result<VersionedMap> values = read_values(files, store.is_restored_from_parts_, reader);
  if (!values) return fail(values);
  store.set_values(std::move(*values));
  return store;
}

void MemoryStore::set_values(VersionedMap values) {
  values_ = std::move(values);
  for (auto cursor = values_.now().begin(); const CowMap::Item* item = cursor.item(); cursor.advance()) {
    gain(item->owner(), item->key());
  }
}

}  // namespace zraft::machines
