// SPDX-License-Identifier: Apache-2.0
//
// See database.h.
#include "zraft/etcd/files/database.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "zraft/etcd/files/account_records.h"
#include "zraft/etcd/messages/kv.pb.h"

namespace zraft::etcd {
namespace {

constexpr std::size_t revision_key_size = 17;

bool parse_into(google::protobuf::MessageLite& message, BytesView bytes) {
  return bytes.size() <= INT32_MAX && message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

// Returns the offset of `value` in the encoded `record`. etcd writes fields in order, so only `lease` follows `value`.
std::optional<std::size_t> offset_in(BytesView record, BytesView value, std::int64_t lease) {
  using google::protobuf::io::CodedOutputStream;
  const std::size_t tail = lease == 0 ? 0 : 1 + CodedOutputStream::VarintSize64(static_cast<std::uint64_t>(lease));
  if (record.size() < value.size() + tail) return std::nullopt;
  const std::size_t offset = record.size() - tail - value.size();
  return record.substr(offset).starts_with(value) ? std::optional(offset) : std::nullopt;
}

// Adds up the size that the imported store will need for etcd's keys and their history, without keeping the keys in
// memory. Each version of a key counts once, either as current data or as history.
class HistorySize {
 public:
  HistorySize(kv::Revision compacted, bool is_compaction_done) : compacted_(compacted), is_done_(is_compaction_done) {}

  void add(const kv::ChangeOfKey& change) {
    const kv::MvccKeyValue& item = change.now;
    const machines::Growth whole = change.is_deletion
                                       ? machines::Growth()
                                       : machines::growth_of(item.key.size(), item.value.size(), item.owner != 0);
    size_ += whole;
    if (item.mod_revision < compacted_) {
      if (!is_done_) size_ -= std::exchange(newest_[std::hash<Bytes>()(item.key)], whole);
      return;
    }
    // Counts the key once more for a change at the compacted revision. etcd no longer has that key's previous version,
    // so the import may add a placeholder item without a value (machines/rules/store_import.h).
    const bool is_first = item.mod_revision == compacted_;
    std::int64_t more = std::int64_t{machines::change_bytes} + (is_first ? std::ssize(item.key) : 0);
    if (!is_first && (change.is_deletion || item.writes != 1)) more -= machines::quota_bytes(0, 0, false);
    const bool is_creation = !is_first && !change.is_deletion && item.writes == 1;
    size_ += {more, is_creation ? 0 : more};
  }
  [[nodiscard]] StoreSize size() const {
    return {static_cast<std::uint64_t>(size_.bytes), static_cast<std::uint64_t>(size_.memory)};
  }

 private:
  const kv::Revision compacted_;
  // True if etcd has finished compacting up to `compacted_`. Otherwise a key may still have many older versions.
  const bool is_done_;
  std::map<std::size_t, machines::Growth> newest_;
  machines::Growth size_;
};

}  // namespace

bool Guards::has(etcdserverpb::AlarmType alarm) const {
  const auto next = alarms.lower_bound({alarm, 0});
  return next != alarms.end() && next->first == alarm;
}

void Guards::warn(const LogSink& log) const {
  if (!log) return;
  if (has(etcdserverpb::NOSPACE)) log(LogLevel::warning, "the alarm NOSPACE of etcd is left behind");
  if (has(etcdserverpb::CORRUPT)) {
    log(LogLevel::warning, "etcd had the alarm CORRUPT: the data of its members differed. Check the imported keys");
  }
}

Result<Database> Database::open(Input file) {
  Result<bolt::Reader> bolt = bolt::Reader::open(std::move(file));
  if (!bolt) return fail(bolt);
  Database it(std::move(*bolt));
  kv::Accounts accounts;
  const std::pair<std::string, std::function<bool(BytesView, BytesView)>> buckets[] = {
      {"meta", [&it](BytesView key, BytesView value) { return it.take_meta(key, value); }},
      {"cluster", [&it](BytesView key, BytesView value) { return it.take_version(key, value); }},
      {"alarm", [&it](BytesView key, BytesView) { return it.take_alarm(key); }},
      {"members", [&it](BytesView, BytesView value) { return it.members_.add_stored(value); }},
      {"members_removed", [&it](BytesView key, BytesView) { return it.members_.add_removed(key); }},
      {"auth", [&accounts](BytesView key, BytesView value) { return take_auth_record(accounts, key, value); }},
      {"authUsers", [&accounts](BytesView, BytesView value) { return take_user_record(accounts, value); }},
      {"authRoles", [&accounts](BytesView, BytesView value) { return take_role_record(accounts, value); }}};
  for (const auto& bucket : buckets) {
    const Result<> read = it.bolt_.visit(bucket.first, [&](BytesView key, BytesView value) -> Result<> {
      if (bucket.second(key, value)) return {};
      return damaged(it.name(), "its bucket `" + bucket.first + "` has an invalid item");
    });
    if (!read) return fail(read);
  }
  accounts.changes = accounts == kv::Accounts() ? 0 : 1;
  std::optional<kv::AccountTable> table = kv::AccountTable::of(std::move(accounts));
  if (!table) {
    return fail(Code::unsupported, it.name() + " has a user or role whose name is longer than 1,000 bytes or occurs " +
                                       "twice, or more than 16 MiB of them. Start etcd, delete those, and try again");
  }
  it.accounts_ = std::move(*table);
  return it;
}

// Reads one item of the bucket `meta`, and returns false if it is invalid. A compaction that etcd has only scheduled
// also raises `compacted_`, because etcd's clients already see its effect.
bool Database::take_meta(BytesView key, BytesView value) {
  has_storage_version_ = has_storage_version_ || key == "storageVersion";
  if (key == "consistent_index") {
    applied_ = {bolt::number_at(value)};
    return value.size() == 8;
  }
  if (key != "scheduledCompactRev" && key != "finishedCompactRev") return true;
  const kv::Revision revision = kv::revision_of_number(bolt::number_at(value));
  compacted_ = std::max(compacted_, revision);
  if (key == "finishedCompactRev") removed_before_ = revision;
  return value.size() == revision_key_size && revision <= machines::StoreImport::revision_max;
}

bool Database::take_alarm(BytesView key) {
  etcdserverpb::AlarmMember alarm;
  if (!parse_into(alarm, key)) return false;
  guards_.alarms.emplace(alarm.alarm(), alarm.memberid());
  return true;
}

bool Database::take_version(BytesView key, BytesView value) {
  if (key == "clusterVersion" && value.starts_with("3."))
    std::from_chars(value.begin() + 2, value.end(), minor_version_);
  return true;
}

Result<> Database::visit_records(kv::Revision last, const std::function<void(BytesView, BytesView)>& take) const {
  return bolt_.visit("key", [&](BytesView key, BytesView value) {
    if (kv::revision_of_number(bolt::number_at(key)) <= last) take(key, value);
    return Result<>();
  });
}

Result<> Database::read_changing_pages() const {
  const bolt::Reader::Visit ignore = [](BytesView, BytesView) { return Result<>(); };
  if (Result<> read = bolt_.visit("key", ignore, bolt::Reader::Pages::last); !read) return read;
  return bolt_.visit("lease", ignore);
}

Result<> Database::visit_changes(const TakeChange& take) const {
  mvccpb::KeyValue record;
  kv::ChangeOfKey change;
  return bolt_.visit_at("key", [&](BytesView key, BytesView value, std::optional<std::uint64_t> offset) -> Result<> {
    change.is_deletion = key.size() == revision_key_size + 1 && key.back() == 't';
    change.now.mod_revision = kv::revision_of_number(bolt::number_at(key));
    // `etcdutl snapshot restore --bump-revision` writes an empty record.
    if (value.empty() && change.now.mod_revision <= compacted_) return {};
    if ((change.is_deletion || key.size() == revision_key_size) && parse_into(record, value)) {
      change.now.key.swap(*record.mutable_key());
      change.now.value.swap(*record.mutable_value());
      change.now.create_revision = record.create_revision();
      change.now.writes = record.version();
      change.now.owner = kv::owner_of_lease(record.lease());
      const std::optional<std::size_t> inner = offset_in(value, change.now.value, record.lease());
      const auto at = offset && inner ? std::optional(*offset + *inner) : std::nullopt;
      if ((change.is_deletion || record.mod_revision() == change.now.mod_revision) && take(change, at)) return {};
    }
    return damaged(name(), "its revision " + std::to_string(change.now.mod_revision.value) +
                               " is invalid, or does not follow from the revisions before it");
  });
}

Result<StoreSize> Database::store_size() const {
  HistorySize history(compacted_, removed_before_ == compacted_);
  Result<> read = visit_changes([&history](const kv::ChangeOfKey& change, auto) {
    history.add(change);
    return true;
  });
  if (!read) return fail(read);
  StoreSize size = history.size();
  read = bolt_.visit("lease", [&size](BytesView, BytesView) -> Result<> {
    size.bytes += machines::lease_bytes;
    size.memory += machines::lease_bytes;
    return {};
  });
  if (!read) return fail(read);
  return size;
}

Result<std::uint64_t> Database::database_bytes() const {
  std::uint64_t bytes = 0;
  Result<> read = visit_changes([this, &bytes](const kv::ChangeOfKey& change, auto) {
    const bool is_dropped = change.is_deletion && change.now.mod_revision <= compacted_;
    if (!is_dropped) bytes += machines::database_bytes(change.now.key.size(), change.now.value.size());
    return true;
  });
  if (!read) return fail(read);
  read = bolt_.visit("lease", [&bytes](BytesView, BytesView) -> Result<> {
    bytes += machines::lease_database_bytes;
    return {};
  });
  if (!read) return fail(read);
  return bytes;
}

Result<machines::StoreImport> Database::load() const {
  machines::StoreImport store(compacted_, {.name = name(), .read = bolt_.file().read});
  Result<> read = visit_changes([&store](const kv::ChangeOfKey& change, auto at) { return store.add(change, at); });
  if (!read) return fail(read);
  if (!store.end_history()) return damaged(name(), "the changes of its compacted revision contradict each other");
  read = bolt_.visit("lease", [&](BytesView, BytesView value) -> Result<> {
    etcdserverpb::StoredLease lease;
    if (!parse_into(lease, value) || lease.id() == 0) return damaged(name(), "it has an invalid lease");
    return store.apply(kv::GrantLease{.lease = lease.id(), .seconds = lease.ttl()});
  });
  if (!read) return fail(read);
  store.set_accounts(accounts_);
  return store;
}

}  // namespace zraft::etcd
