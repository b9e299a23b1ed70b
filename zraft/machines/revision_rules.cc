// SPDX-License-Identifier: Apache-2.0
//
// One function for each command and query. Operations run in three steps: the comparisons choose the branches, then
// everything that could fail is checked, and then nothing fails. So a refused command has changed nothing.
#include "zraft/machines/revision_rules.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/base/digest.h"
#include "zraft/kv/put_view.h"
#include "zraft/machines/ranges.h"

namespace zraft::machines {

using namespace kv;  // NOLINT: this file implements these messages

namespace {

constexpr std::size_t freed_at_once = 100'000;  // old versions; takes some 5 ms
constexpr std::size_t changes_read = 20'000;    // by one query
constexpr std::uint32_t page_bytes_usual = 1U << 20;
constexpr std::size_t etcd_value_bytes_max = std::size_t{1536} << 10;

const std::vector<Operation>& branch_of(const Operations& operations, bool has_held) {
  return has_held ? operations.then : operations.otherwise;
}

// --- comparisons ---

template <class Value>
bool is_true(const Value& left, Comparison::Is is, const Value& right) {
  switch (is) {
    case Comparison::Is::equal: return left == right;
    case Comparison::Is::greater: return left > right;
    case Comparison::Is::less: return left < right;
    case Comparison::Is::not_equal: return left != right;
  }
  return false;
}

// `item`: null, if the range has no keys.
bool holds(const Comparison& comparison, const CowMap::Item* item) {
  const auto with = [&](std::uint64_t number) {
    return is_true(item == nullptr ? 0 : static_cast<std::int64_t>(number), comparison.is, comparison.number);
  };
  switch (comparison.of) {
    case Comparison::Of::writes: return with(item == nullptr ? 0 : item->writes());
    case Comparison::Of::created: return with(item == nullptr ? 0 : item->created());
    case Comparison::Of::changed: return with(item == nullptr ? 0 : item->version());
    case Comparison::Of::lease:
      return with(item == nullptr ? 0 : static_cast<std::uint64_t>(id_of_owner(item->owner())));
    case Comparison::Of::value:
      return item != nullptr && is_true(item->value(), comparison.is, BytesView(comparison.value));
  }
  return false;
}

bool holds(const Comparison& comparison, const VersionedMap& values) {
  bool is_empty = true;
  bool has_held = true;
  values.visit(comparison.keys, values.revision(), [&](const CowMap::Item& item) {
    is_empty = false;
    return has_held = holds(comparison, &item);
  });
  return is_empty ? holds(comparison, nullptr) : has_held;
}

// Whether the comparisons of these and then of the inner operations hold, in the order in which they run.
void choose(const Operations& operations, const VersionedMap& values, std::vector<bool>& path) {
  const bool has_held =
      std::ranges::all_of(operations.comparisons, [&](const auto& any) { return holds(any, values); });
  path.push_back(has_held);
  for (const Operation& one : branch_of(operations, has_held)) {
    if (const auto* inner = std::get_if<Operations>(&one.what)) choose(*inner, values, path);
  }
}

// --- checks ---

// Finds the first reason for which the chosen operations cannot run.
class Check {
 public:
  Check(const VersionedMap& values, const std::vector<bool>& path) : values_(values), at_(path.begin()) {}

  std::optional<Refusal::Why> run(const Operations& operations) {
    const auto why = check(operations);
    if (why) return why;
    // Ranges may read what earlier operations write.
    return bytes_read_ + bytes_written_ * ranges_ > result_bytes_max ? std::optional(Refusal::Why::result_too_large)
                                                                     : std::nullopt;
  }

 private:
  std::optional<Refusal::Why> check(const Operations& operations) {
    const bool has_held = *at_++;
    for (const Operation& one : branch_of(operations, has_held)) {
      const auto why = std::visit([this](const auto& any) { return check(any); }, one.what);
      if (why) return why;
    }
    return std::nullopt;
  }
  std::optional<Refusal::Why> check(const RangeOperation& range) {
    const Revision revision = range.revision;
    if (revision != 0 && revision > values_.revision()) return Refusal::Why::future_revision;
    if (revision != 0 && revision < values_.compacted()) return Refusal::Why::compacted;
    ++ranges_;
    if (range.only_count || range.page_bytes != 0) return std::nullopt;
    add_size(range);
    return std::nullopt;
  }
  std::optional<Refusal::Why> check(const PutOperation& put) {
    bytes_written_ += item_overhead + put.key.size() + put.value.size();
    has_written_ = true;
    const bool has_lease =
        put.keeps_owner || put.lease == 0 || (values_.has_history() && values_.leases().find(put.lease));
    if (!has_lease) return Refusal::Why::lease_not_found;
    if (!put.keeps_value && !put.keeps_owner && !put.wants_previous) return std::nullopt;
    const CowMap::Item* item = values_.now().find(put.key);
    if ((put.keeps_value || put.keeps_owner) && item == nullptr) return Refusal::Why::key_not_found;
    if (put.keeps_value) bytes_written_ += item->value().size();
    if (put.wants_previous && item != nullptr) bytes_read_ += size_of(*item);
    return std::nullopt;
  }
  std::optional<Refusal::Why> check(const DeleteOperation& erase) {
    if (erase.wants_previous) add_size({.keys = erase.keys});
    has_written_ = true;
    return std::nullopt;
  }

  void add_size(const RangeOperation& range) {
    if (bytes_read_ > result_bytes_max) return;
    bytes_read_ += result_size(values_, range, has_written_, result_bytes_max - bytes_read_);
  }

  const VersionedMap& values_;
  std::vector<bool>::const_iterator at_;
  std::size_t bytes_read_ = 0;
  std::size_t bytes_written_ = 0;
  std::size_t ranges_ = 0;
  bool has_written_ = false;
};

// --- operations ---

// The execution of one log entry.
struct Entry {
  MemoryStore& store;
  std::uint64_t version = 0;
  std::vector<node::Change> changes = {};
  std::vector<bool>::const_iterator path = {};
};

OperationsResult run(Entry& entry, const Operations& operations);

RangeResult run(Entry& entry, const RangeOperation& range) { return read(entry.store.values(), range); }

// The event comes first, because the value may be that of the item which is replaced. Returns the new revision.
Revision write(Entry& entry, PutView put, std::uint64_t owner, std::shared_ptr<const void> buffer = {}) {
  entry.changes.push_back({.key = Bytes(put.key), .event = encode_put_event(entry.version, owner, put.value)});
  static_cast<void>(entry.store.put(
      {.version = entry.version, .key = put.key, .value = put.value, .owner = owner, .buffer = std::move(buffer)}));
  return entry.store.values().revision();
}

PutResult run(Entry& entry, const PutOperation& put) {
  PutResult result;
  BytesView value = put.value;
  std::uint64_t owner = owner_of_lease(put.lease, entry.store.entry().version);
  if (put.keeps_value || put.keeps_owner || put.wants_previous) {
    const CowMap::Item* item = entry.store.values().now().find(put.key);
    if (item != nullptr) {
      if (put.keeps_value) value = item->value();
      if (put.keeps_owner) owner = item->owner();
      if (put.wants_previous) result.previous = stored_of(*item);
    }
  }
  result.revision = write(entry, {put.key, value}, owner);
  return result;
}

DeleteResult run(Entry& entry, const DeleteOperation& erase) {
  DeleteResult result;
  std::vector<Bytes> keys;
  const VersionedMap& values = entry.store.values();
  values.visit(erase.keys, values.revision(), [&](const CowMap::Item& item) {
    keys.emplace_back(item.key());
    if (erase.wants_previous) result.previous.push_back(stored_of(item));
    return true;
  });
  const Bytes event = encode(Event(DeletedEvent{.version = entry.version, .expired = false}));
  for (Bytes& key : keys) {
    static_cast<void>(entry.store.erase(key));
    entry.changes.push_back({.key = std::move(key), .event = event});
  }
  result.deleted = std::ssize(keys);
  result.revision = values.revision();
  return result;
}

OperationsResult run(Entry& entry, const Operations& operations) {
  OperationsResult result{.revision = 0, .has_held = *entry.path++};
  for (const Operation& one : branch_of(operations, result.has_held)) {
    kv::OperationResult& to = result.results.emplace_back();
    std::visit(
        [&entry, &to](const auto& any) {
          auto done = run(entry, any);
          to.what.emplace<decltype(done)>(std::move(done));
        },
        one.what);
  }
  result.revision = entry.store.values().revision();
  return result;
}

// --- commands ---

Refusal refusal_of(Refusal::Why why, const VersionedMap& values) {
  return {.why = why, .revision = why == Refusal::Why::compacted ? values.compacted() : values.revision()};
}

RevisionOutcome carry_out(Entry& entry, const Operations& operations) {
  const VersionedMap& values = entry.store.values();
  std::vector<bool> path;
  choose(operations, values, path);
  if (const auto why = Check(values, path).run(operations)) return refusal_of(*why, values);
  entry.path = path.begin();
  return run(entry, operations);
}

// The most frequent operations. They cannot be refused, and need no copy of the value.
RevisionOutcome carry_out_put(Entry& entry, PutView put, const std::shared_ptr<const void>& buffer) {
  const Revision revision = write(entry, put, 0, put.is_mostly_value() ? buffer : nullptr);
  OperationsResult result{.revision = revision, .has_held = true};
  result.results.emplace_back().what.emplace<PutResult>().revision = revision;
  return result;
}

RevisionOutcome carry_out(Entry& entry, const GrantLease& grant) {
  VersionedMap& values = entry.store.values();
  LeaseTable& leases = values.leases();
  if (leases.size() >= leases_max) return refusal_of(Refusal::Why::too_many_leases, values);
  std::int64_t lease = grant.lease;
  if (lease == 0) {
    lease = static_cast<std::int64_t>(mix(entry.version, std::uint64_t{1}) >> 1);
    while (lease == 0 || leases.find(lease)) lease = (lease + 1) & INT64_MAX;
  }
  if (leases.find(lease)) return refusal_of(Refusal::Why::lease_exists, values);
  const std::int64_t seconds = std::max(grant.seconds, lease_seconds_min);
  leases.grant({.lease = lease, .seconds = seconds, .renewed = static_cast<Renewal>(entry.version)},
               entry.store.entry().time);
  return Granted{.revision = values.revision(), .lease = lease, .seconds = seconds};
}

// The keys that a negative id got before version 6 have the number of its twin. If the twin exists, they stay with it.
std::vector<std::uint64_t> owners_of(const VersionedMap& values, std::int64_t lease, std::uint16_t version) {
  const std::uint64_t own = owner_of_lease(lease, version);
  const std::uint64_t earlier = owner_of_lease(lease, version_of_revisions);
  if (own == earlier || values.leases().find(id_of_owner(earlier))) return {own};
  return {earlier, own};
}

// Deletes the keys of the lease.
bool end(Entry& entry, std::int64_t lease) {
  if (!entry.store.values().leases().end(lease)) return false;
  for (const std::uint64_t owner : owners_of(entry.store.values(), lease, entry.store.entry().version)) {
    node::Applied applied = expire_session(entry.store, {entry.version}, node::SessionId{owner}).value();
    std::ranges::move(applied.changes, std::back_inserter(entry.changes));
  }
  return true;
}

RevisionOutcome carry_out(Entry& entry, const RevokeLease& revoke) {
  if (!end(entry, revoke.lease)) return refusal_of(Refusal::Why::lease_not_found, entry.store.values());
  return kv::Applied{entry.store.values().revision()};
}

RevisionOutcome carry_out(Entry& entry, const RenewLeases& renew) {
  Renewed renewed{.revision = entry.store.values().revision()};
  for (const std::int64_t lease : renew.leases) {
    renewed.seconds.push_back(
        entry.store.values().leases().renew(lease, static_cast<Renewal>(entry.version), entry.store.entry().time));
  }
  return renewed;
}

RevisionOutcome carry_out(Entry& entry, const EndLeases& ends) {
  for (const EndLeases::Overdue& overdue : ends.leases) {
    const auto state = entry.store.values().leases().find(overdue.lease);
    if (state && state->renewed == overdue.renewed) end(entry, overdue.lease);
  }
  return kv::Applied{entry.store.values().revision()};
}

RevisionOutcome carry_out(Entry& entry, const Compact& compact) {
  VersionedMap& values = entry.store.values();
  if (compact.revision <= values.compacted()) return refusal_of(Refusal::Why::compacted, values);
  if (compact.revision > values.revision()) return refusal_of(Refusal::Why::future_revision, values);
  values.compact(compact.revision);
  values.free_compacted(freed_at_once);
  return kv::Applied{values.revision()};
}

RevisionOutcome carry_out(Entry& entry, const KeepHistory&) {
  entry.store.values().free_compacted(freed_at_once);
  return kv::Applied{entry.store.values().revision()};
}

// --- limits ---

Result<> check_sizes(const Operations& operations, const KvLimits& limits) {
  const auto one = [](std::string_view what, std::size_t size, std::size_t max, std::string_view setting) -> Result<> {
    if (size <= max) return {};
    return fail(Code::too_large, std::string(what) + " has " + std::to_string(size) + " bytes, the limit is " +
                                     std::to_string(max) + ": make it smaller or raise " + std::string(setting));
  };
  // Clients of etcd expect that a request may have 1.5 MiB. The default limit does not stop them, but a lower one does.
  const std::size_t value_bytes_max = limits.value_bytes_max < KvLimits().value_bytes_max
                                          ? limits.value_bytes_max
                                          : std::max(limits.value_bytes_max, etcd_value_bytes_max);
  for (const auto* branch : {&operations.then, &operations.otherwise}) {
    for (const Operation& any : *branch) {
      if (const auto* inner = std::get_if<Operations>(&any.what)) {
        if (auto ok = check_sizes(*inner, limits); !ok) return ok;
      } else if (const auto* put = std::get_if<PutOperation>(&any.what)) {
        if (put->key.empty()) return fail(Code::bad_request, "the key is empty: a key has at least one byte");
        if (auto ok = one("the key", put->key.size(), limits.key_bytes_max, "key_bytes_max"); !ok) return ok;
        if (auto ok = one("the value", put->value.size(), value_bytes_max, "value_bytes_max"); !ok) return ok;
      }
    }
  }
  return {};
}

bool is_read_only(const Operations& operations) {
  const auto reads = [](const Operation& one) {
    const auto* inner = std::get_if<Operations>(&one.what);
    return inner == nullptr ? std::holds_alternative<RangeOperation>(one.what) : is_read_only(*inner);
  };
  return std::ranges::all_of(operations.then, reads) && std::ranges::all_of(operations.otherwise, reads);
}

// --- queries ---

OperationsResult read(const VersionedMap& values, const Operations& operations,
                      std::vector<bool>::const_iterator& path) {
  OperationsResult result{.revision = values.revision(), .has_held = *path++};
  for (const Operation& one : branch_of(operations, result.has_held)) {
    if (const auto* inner = std::get_if<Operations>(&one.what)) {
      result.results.emplace_back().what.emplace<OperationsResult>(read(values, *inner, path));
    } else {
      result.results.emplace_back().what.emplace<RangeResult>(read(values, std::get<RangeOperation>(one.what)));
    }
  }
  return result;
}

RevisionAnswer answer(const MemoryStore& store, const Operations& operations) {
  std::vector<bool> path;
  choose(operations, store.values(), path);
  if (const auto why = Check(store.values(), path).run(operations)) return refusal_of(*why, store.values());
  auto at = path.cbegin();
  return read(store.values(), operations, at);
}

RevisionAnswer answer(const MemoryStore& store, const ReadChanges& query) {
  const VersionedMap& values = store.values();
  if (query.from < values.compacted()) return refusal_of(Refusal::Why::compacted, values);
  Changes result{.revision = values.revision(), .next = std::max(values.revision() + 1, query.from)};
  const std::size_t bytes_max = query.page_bytes == 0 ? page_bytes_usual : query.page_bytes;
  std::size_t bytes = 0;
  std::size_t read = 0;
  Revision last = query.from;
  std::uint64_t passed = 0;  // of the revision `last`
  values.visit_changes(query.from, [&](const ChangeLog::Change& change) {
    const auto revision = kv::revision_of_version(change.version);
    if (std::exchange(last, revision) != revision) passed = 0;
    if (revision == query.from && passed < query.passed.value_or(0)) return ++passed > 0;
    if ((passed == 0 || query.passed) && (bytes >= bytes_max || read >= changes_read)) {
      result.next = revision;
      result.passed = passed;
      return false;
    }
    ++passed;
    ++read;
    if (!query.keys.contains(change.now->key())) return true;
    ChangeOfKey& one = result.changes.emplace_back();
    one.is_deletion = change.now->is_deletion();
    one.now = stored_of(*change.now);
    bytes += size_of(*change.now);
    // One entry may delete a key and then put it again. The previous item is the one before the entry.
    const bool is_creation = change.now->created() == change.version;
    const CowMap::Item* before = is_creation ? nullptr : CowMap::Item::at(change.before, change.version - 1);
    if (query.wants_previous && before != nullptr) {
      one.previous = stored_of(*before);
      bytes += size_of(*before);
    }
    return true;
  });
  return result;
}

RevisionAnswer answer(const MemoryStore& store, const ReadLease& query) {
  const VersionedMap& values = store.values();
  const auto state = values.has_history() ? values.leases().find(query.lease) : std::nullopt;
  if (!state) return refusal_of(Refusal::Why::lease_not_found, values);
  Leases result{
      .revision = values.revision(), .count = static_cast<std::int64_t>(values.leases().size()), .leases = {*state}};
  if (!query.wants_keys) return result;
  for (const std::uint64_t owner : owners_of(values, query.lease, version_of_own_leases)) {
    std::vector<Bytes> keys = store.owned_by(owner).value();
    std::ranges::move(keys, std::back_inserter(result.keys));
  }
  return result;
}

RevisionAnswer answer(const MemoryStore& store, const ReadLeaseStart& query) {
  const VersionedMap& values = store.values();
  if (!values.has_history() || !values.leases().find(query.lease)) {
    return refusal_of(Refusal::Why::lease_not_found, values);
  }
  return LeaseStart{.revision = values.revision(),
                    .time = std::max(values.leases().renewed_at(query.lease), store.term_began())};
}

RevisionAnswer answer(const MemoryStore& store, const ReadLeases& query) {
  const VersionedMap& values = store.values();
  Leases result{.revision = values.revision()};
  if (!values.has_history()) return result;
  result.count = static_cast<std::int64_t>(values.leases().size());
  values.leases().visit_after(query.after, [&](const LeaseState& lease) {
    // Leases with the same index stay together, because the next query continues after it.
    if (!result.is_last_page() && lease.renewed != result.leases.back().renewed) return false;
    result.leases.push_back(lease);
    return true;
  });
  return result;
}

RevisionAnswer answer(const MemoryStore& store, const ReadOverview&) {
  const VersionedMap& values = store.values();
  return Overview{.revision = values.revision(),
                  .compacted = values.compacted(),
                  .keys = static_cast<std::int64_t>(values.now().size()),
                  .changes = static_cast<std::int64_t>(values.changes()),
                  .digest = values.digest(),
                  .has_history = values.has_history()};
}

}  // namespace

Result<> admit_revision_command(BytesView command, const KvLimits& limits) {
  const auto decoded = decode_revision_command(command);
  if (!decoded) return fail(decoded);
  const auto* operations = std::get_if<Operations>(&*decoded);
  return operations == nullptr ? Result<>() : check_sizes(*operations, limits);
}

node::Applied apply_revision_command(MemoryStore& store, const node::Command& command) {
  store.begin_history();
  Entry entry{.store = store, .version = command.index.value};
  if (const auto put = view_revision_put(command.data)) {
    Bytes result = encode(carry_out_put(entry, *put, command.buffer));
    return {.result = std::move(result), .changes = std::move(entry.changes)};
  }
  const auto decoded = decode_revision_command(command.data);
  // admit() keeps invalid commands out of the log. If it contains one anyway, it changes nothing at any member.
  if (!decoded) return {encode(RevisionOutcome(refusal_of(Refusal::Why::no_revisions, store.values())))};
  const RevisionOutcome outcome = std::visit([&entry](const auto& any) { return carry_out(entry, any); }, *decoded);
  return {.result = encode(outcome), .changes = std::move(entry.changes)};
}

Result<node::Queried> answer_revision_query(const MemoryStore& store, BytesView query) {
  const auto decoded = decode_revision_query(query);
  if (!decoded) return fail(decoded);
  const auto* operations = std::get_if<Operations>(&*decoded);
  if (operations != nullptr && !is_read_only(*operations)) {
    return fail(Code::bad_request, "a query must not write: send the operations as a command");
  }
  return node::Queried{encode(std::visit([&store](const auto& any) { return answer(store, any); }, *decoded))};
}

}  // namespace zraft::machines
