// SPDX-License-Identifier: Apache-2.0
//
// See store_import.h. Each command has an index of its own, because leases are listed in the order of their indexes.
#include "zraft/machines/rules/store_import.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "zraft/base/checksum.h"
#include "zraft/base/digest.h"
#include "zraft/base/versions.h"
#include "zraft/machines/files/store_snapshot.h"
#include "zraft/machines/rules/account_rules.h"
#include "zraft/machines/rules/evaluator.h"
#include "zraft/machines/rules/revision_rules.h"

namespace zraft::machines {
namespace {

// An imported key and its value together must be smaller than this, so that they fit into one block of a snapshot file.
constexpr std::size_t imported_item_bytes_max = std::size_t{64} << 20;
constexpr std::uint64_t quota_of_import = std::uint64_t{1} << 60;

bool is_possible(const kv::ChangeOfKey& change) {
  const kv::MvccKeyValue& item = change.now;
  if (item.key.empty() || item.key.size() + item.value.size() >= imported_item_bytes_max) return false;
  if (item.mod_revision > StoreImport::revision_max) return false;
  return change.is_deletion || (item.create_revision > 0 && item.create_revision <= item.mod_revision &&
                                item.writes > 0 && item.writes <= StoreImport::revision_max);
}

// Strips a transaction of everything that returns data, because the import ignores results and the store would refuse a
// large result. A read at an explicit revision can make the transaction fail, so it stays, but only counts keys.
void drop_results(kv::Txn& operations) {  // NOLINT(misc-no-recursion): as deep as the evaluator goes
  for (std::vector<kv::Operation>* branch : {&operations.then, &operations.otherwise}) {
    std::erase_if(*branch, [](const kv::Operation& one) {
      const auto* range = std::get_if<kv::RangeOperation>(&one.what);
      return range != nullptr && range->revision == 0;
    });
    for (kv::Operation& one : *branch) {
      if (auto* range = std::get_if<kv::RangeOperation>(&one.what)) range->only_count = true;
      if (auto* put = std::get_if<kv::PutOperation>(&one.what)) put->wants_previous = false;
      if (auto* erase = std::get_if<kv::DeleteOperation>(&one.what)) erase->wants_previous = false;
      if (auto* inner = std::get_if<kv::Txn>(&one.what)) drop_results(*inner);
    }
  }
}

std::unexpected<Error> cannot_take(const std::string& what, const std::string& remedy) {
  return fail(Code::unsupported, "zraft cannot take " + what + ". Start etcd, " + remedy + ", and try again");
}

std::string mebibytes_of(std::uint64_t bytes) { return std::to_string((bytes + (1U << 20) - 1) >> 20) + " MiB"; }

}  // namespace

class StoreImport::SourceFile final : public node::OpenPart {
 public:
  explicit SourceFile(Source source) : source_(std::move(source)) {}

  [[nodiscard]] Result<Bytes> read(std::uint64_t offset, std::size_t length) const override {
    Result<Bytes> bytes = source_.read(offset, length);
    if (!bytes && !error_) error_ = bytes.error();
    return bytes;
  }

  // Explains why a value could not be read from the file being imported. Use it instead of the store's own error, which
  // would wrongly blame a member's snapshot.
  [[nodiscard]] std::unexpected<Error> why_unread() const {
    if (error_) return std::unexpected(*error_);
    return fail(Code::corrupt, "a value in " + source_.name + " has changed between two reads");
  }

  [[nodiscard]] const std::string& name() const { return source_.name; }

 private:
  const Source source_;
  mutable std::optional<Error> error_;  // the first read error
};

StoreImport::StoreImport(kv::Revision compacted, Source source)
    : compacted_(compacted),
      store_(std::make_unique<MemoryStore>(true)),
      source_(std::make_shared<const SourceFile>(std::move(source))),
      file_(std::make_shared<const ValueFile>(store_->disk(), source_->name(), source_)) {
  store_->quota().configure({.chosen_quota = quota_of_import});
  begin_entry();
}

void StoreImport::begin_entry() {
  index_ = next(index_);
  store_->begin_entry({.index = index_, .time = {}, .version = versions::newest});
}

bool StoreImport::add(const kv::ChangeOfKey& change, std::optional<std::uint64_t> value_offset) {
  const kv::MvccKeyValue& now = change.now;
  if (!is_possible(change) || now.mod_revision < std::exchange(last_, now.mod_revision)) return false;
  Located value;
  if (value_offset && now.value.size() > small_value_bytes) {
    value = {.place = {file_, *value_offset, static_cast<std::uint32_t>(now.value.size()), crc32c(now.value)},
             .head = checksum_of_some(now.key, now.value)};
  }
  if (now.mod_revision > compacted_) return end_history() && record(change, value);
  if (now.mod_revision < compacted_) {
    set_first(change, value);
  } else if (Bytes& copy = at_compacted_.emplace_back(change, value).first.now.value; value.place.file != nullptr) {
    Bytes().swap(copy);
  }
  return true;
}

CowMap::NewItem StoreImport::item_of(const kv::MvccKeyValue& now, const Located& value) {
  if (value.place.file == nullptr) return {.key = now.key, .value = now.value, .owner = now.owner};
  return {.key = now.key, .value = {}, .owner = now.owner, .place = &value.place, .head = value.head};
}

void StoreImport::set_first(const kv::ChangeOfKey& change, const Located& value) {
  const kv::MvccKeyValue& now = change.now;
  first_.erase(now.key);
  if (change.is_deletion) return;
  CowMap::NewItem item = item_of(now, value);
  item.revision = kv::number_of(now.mod_revision);
  item.keeps_past = true;
  item.create_revision = kv::number_of(now.create_revision);
  item.writes = static_cast<std::uint64_t>(now.writes);
  first_.exchange(item);
}

// Adds to `first_` a stand-in for the item that `change` replaced, which etcd has compacted away. The stand-in has no
// value. The store needs it to derive the key's create revision and write count. `change` must be the first change of
// its key at the compacted revision.
void StoreImport::prepare_first(const kv::ChangeOfKey& change) {
  kv::MvccKeyValue before{.key = change.now.key,
                          .create_revision = compacted_ - 1,
                          .mod_revision = compacted_ - 1,
                          .writes = 1,
                          .owner = owner_of_stand_in};
  if (!change.is_deletion) {
    before.create_revision = change.now.create_revision;
    before.writes = change.now.writes - 1;
  }
  set_first({.now = before, .is_deletion = before.writes == 0 || before.create_revision > before.mod_revision}, {});
}

bool StoreImport::end_history() {
  if (std::exchange(is_first_complete_, true)) return true;
  const auto changes = std::move(at_compacted_);
  std::set<BytesView> prepared;
  for (const auto& [change, value] : changes) {
    if (prepared.insert(change.now.key).second) prepare_first(change);
  }
  VersionedMap values(std::exchange(first_, {}));
  values.begin_history();
  if (compacted_ > 0) values.skip_to(compacted_);
  if (compacted_ == 0) values.compact(compacted_);
  store_->set_contents({.values = std::move(values)});
  return std::ranges::all_of(changes, [this](const auto& one) { return record(one.first, one.second); });
}

bool StoreImport::record(const kv::ChangeOfKey& change, const Located& value) {
  const kv::MvccKeyValue& item = change.now;
  // Before each new revision, forget() gets the chance to record a sample of the history's size (VersionedMap::Moment).
  // The store can later measure the history, and compact it by size, only at these samples.
  if (item.mod_revision > store_->revision()) store_->forget({}, 0);
  store_->values().begin_change(kv::number_of(item.mod_revision));
  if (change.is_deletion) return store_->erase(item.key).value();
  store_->put(item_of(item, value));
  const CowMap::Item* now = store_->values().now().find(item.key);
  return now->create_revision() == kv::number_of(item.create_revision) && std::cmp_equal(now->writes(), item.writes);
}

Result<> StoreImport::apply(kv::RevisionCommand command, const kv::Caller& caller) {
  if (store_->account_changes() != 0 && !check_command(*store_, {caller, encode(command)})) return {};
  begin_entry();
  store_->forget({}, SIZE_MAX);
  ValueReader values;
  if (auto* operations = std::get_if<kv::Txn>(&command)) {
    drop_results(*operations);
    const auto result = Evaluator(*store_, values, index_).run(*operations);
    if (!result) return source_->why_unread();
    if (*result || result->error() != kv::Refusal::Why::result_too_large) return {};
    return cannot_take("a large transaction at the end of the WAL", "stop it with SIGTERM");
  }
  if (auto* grant = std::get_if<kv::GrantLease>(&command)) {
    if (!kv::has_own_number(grant->lease)) {
      return cannot_take("the id of the lease " + std::to_string(grant->lease), "revoke that lease");
    }
    if (store_->leases().size() >= leases_max) return cannot_take("more than a million leases", "revoke some");
    grant->seconds = std::min(grant->seconds, lease_seconds_max);
  }
  const Bytes data = encode(command);
  const auto applied = apply_revision_command(*store_, values, {.index = index_, .time = {}, .data = data});
  if (!applied) return source_->why_unread();
  if (kv::decode_revision_outcome(applied->result) ==
      kv::RevisionOutcome(kv::Denied{store_->revision(), kv::Denial::too_large})) {
    return cannot_take("names of more than 1,000 bytes, or more than 16 MiB of users and roles", "delete some");
  }
  return {};
}

std::unexpected<Error> StoreImport::why_unread() const { return source_->why_unread(); }

StoreImport::Finished StoreImport::finish(std::uint64_t quota) && {
  const std::unique_ptr<MemoryStore> store = std::move(store_);
  store->forget({}, SIZE_MAX);
  const VersionedMap& values = store->values();
  const std::uint64_t history = store->quota().history_bytes(values);
  std::string summary = std::to_string(values.now().size()) + " keys and " + std::to_string(store->leases().size()) +
                        " leases (" + mebibytes_of(store->contents().data_bytes()) + ") at revision " +
                        std::to_string(values.revision().value) + ", with the history since revision " +
                        std::to_string(std::max<kv::Revision>(values.compacted(), 1).value) + " (" +
                        mebibytes_of(history) + ")";
  if (const kv::Accounts& accounts = store->accounts().accounts(); accounts.changes != 0) {
    summary += ", " + std::to_string(accounts.users.size()) + " users and " + std::to_string(accounts.roles.size()) +
               " roles, with authentication " + (accounts.is_on ? "on" : "off");
  }
  // Puts the default quota into the snapshot. Otherwise the store would have no quota until the leader sets one, and
  // would meanwhile cut its history to `history_bytes_max`.
  kv::Configure settings{.chosen_quota = 0, .default_quota = quota};
  const std::uint64_t wanted = history + history / 4;
  if (wanted > (quota == 0 ? history_bytes_max : quota / kv::history_share)) {
    settings.retention = {.by = kv::Retention::By::size, .amount = wanted};
    summary += ". Until a retention is set, the store keeps " + mebibytes_of(wanted) + " of history";
  }
  store->quota().configure(settings);
  const auto write = [&]() -> node::SnapshotTask {
    return [task = snapshot_of_store(*store), source = source_,
            disk = store->disk()](node::SnapshotWriter& writer) mutable {
      const Result<> written = task(writer);
      return written || !disk->damage() ? written : source->why_unread();
    };
  };
  return {.index = index_, .write = write(), .write_again = write(), .summary = std::move(summary)};
}

}  // namespace zraft::machines
