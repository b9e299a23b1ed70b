// SPDX-License-Identifier: Apache-2.0
//
// See database.h.
#include "zraft/etcd/files/database.h"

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

// Computes the bytes that a store needs for a history, without keeping the keys. Each version of a key counts once: as
// current data, or as history after a change has replaced that version.
class HistorySize {
 public:
  HistorySize(kv::Revision compacted, bool is_compaction_done) : compacted_(compacted), is_done_(is_compaction_done) {}

  void add(const kv::ChangeOfKey& change) {
    const kv::MvccKeyValue& item = change.now;
    const std::int64_t whole = machines::quota_bytes(item.key.size(), item.value.size(), item.owner != 0);
    if (item.mod_revision < compacted_) {
      const std::int64_t kept = change.is_deletion ? 0 : whole;
      bytes_ += kept - (is_done_ ? 0 : std::exchange(newest_[std::hash<Bytes>()(item.key)], kept));
      return;
    }
    const std::int64_t of_any_key = machines::quota_bytes(0, 0, false);
    const bool is_first = item.mod_revision == compacted_;  // a stand-in for the previous version may be needed
    bytes_ += std::int64_t{machines::change_bytes} + (is_first ? std::ssize(item.key) : 0);
    if (change.is_deletion) {
      bytes_ -= is_first ? 0 : of_any_key;
    } else {
      bytes_ += item.writes == 1 || is_first ? whole : whole - of_any_key;
    }
  }
  [[nodiscard]] std::uint64_t bytes() const { return static_cast<std::uint64_t>(bytes_); }

 private:
  const kv::Revision compacted_;
  const bool is_done_;  // etcd has finished the compaction; if not, a key may have many versions before `compacted_`
  std::map<std::size_t, std::int64_t> newest_;
  std::int64_t bytes_ = 0;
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

// Reads one item of the bucket `meta`. A scheduled compaction counts, because etcd's clients already see its effect.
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

Result<> Database::visit_changes(const std::function<bool(const kv::ChangeOfKey&)>& take) const {
  mvccpb::KeyValue record;
  kv::ChangeOfKey change;
  return bolt_.visit("key", [&](BytesView key, BytesView value) -> Result<> {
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
      if ((change.is_deletion || record.mod_revision() == change.now.mod_revision) && take(change)) return {};
    }
    return damaged(name(), "its revision " + std::to_string(change.now.mod_revision.value) +
                               " is invalid, or does not follow from the revisions before it");
  });
}

Result<std::uint64_t> Database::store_bytes() const {
  HistorySize size(compacted_, removed_before_ == compacted_);
  Result<> read = visit_changes([&size](const kv::ChangeOfKey& change) {
    size.add(change);
    return true;
  });
  if (!read) return fail(read);
  std::uint64_t bytes = size.bytes();
  read = bolt_.visit("lease", [&bytes](BytesView, BytesView) -> Result<> {
    bytes += machines::lease_bytes;
    return {};
  });
  if (!read) return fail(read);
  return bytes;
}

Result<std::uint64_t> Database::database_bytes() const {
  std::uint64_t bytes = 0;
  Result<> read = visit_changes([this, &bytes](const kv::ChangeOfKey& change) {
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
  machines::StoreImport store(compacted_);
  Result<> read = visit_changes([&store](const kv::ChangeOfKey& change) { return store.add(change); });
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
