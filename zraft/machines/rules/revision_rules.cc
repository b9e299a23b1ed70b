// SPDX-License-Identifier: Apache-2.0
//
// See revision_rules.h. Each command has an overload of carry_out(), and each query an overload of answer().
#include "zraft/machines/rules/revision_rules.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/base/digest.h"
#include "zraft/base/fields.h"
#include "zraft/base/versions.h"
#include "zraft/machines/rules/account_rules.h"
#include "zraft/machines/rules/evaluator.h"
#include "zraft/machines/rules/ranges.h"

namespace zraft::machines {

using namespace kv;  // NOLINT: this file implements these messages

namespace {

// One command frees at most this many compacted changes, which takes about 5 ms.
constexpr std::size_t freed_at_once = 100'000;
constexpr std::size_t changes_read = 20'000;  // limit for the changes that one query reads
// The list of a lease's keys (ReadLease) may be this many times as large as the store's result_limit(). That is
// affordable because only the queried member builds the list, and builds only one at a time.
constexpr std::size_t results_in_key_list = 3;
constexpr std::uint32_t page_bytes_usual = 1U << 20;

Refusal refusal_of(Refusal::Why why, const VersionedMap& values) {
  return {.why = why, .revision = why == Refusal::Why::compacted ? values.compacted() : values.revision()};
}

// --- commands ---

// The context in which one log entry is applied.
struct Entry {
  MemoryStore& store;
  const node::Command& command;
  Evaluator evaluator;

  [[nodiscard]] Renewal renewal() const { return static_cast<Renewal>(command.index.value); }
  // True if the alarm NOSPACE is raised. As in etcd, a request with a put in any branch is then refused before any
  // other check.
  [[nodiscard]] bool is_capped() const {
    return !store.quota().alarms().empty() && store.entry().version >= versions::v11;
  }
};

RevisionOutcome carry_out(Entry& entry, const Txn& operations) {
  if (entry.is_capped() && has_put(operations)) return refusal_of(Refusal::Why::no_space, entry.store.values());
  // Large values may point into the command's buffer instead of being copied. The log keeps that buffer in memory
  // anyway until the next snapshot, which moves the values to disk.
  const bool may_share = entry.command.buffer != nullptr && entry.store.quota().has_values_on_disk();
  auto result = entry.evaluator.run(operations, may_share ? Piece{entry.command.buffer, entry.command.data} : Piece());
  if (!result) return {};  // the caller discards this empty outcome, because Evaluator::finish() returns the error
  if (!*result) return refusal_of(result->error(), entry.store.values());
  return std::move(**result);
}

RevisionOutcome carry_out(Entry& entry, const GrantLease& grant) {
  VersionedMap& values = entry.store.values();
  LeaseTable& leases = entry.store.leases();
  if (entry.is_capped()) return refusal_of(Refusal::Why::no_space, values);
  if (leases.size() >= leases_max) return refusal_of(Refusal::Why::too_many_leases, values);
  std::int64_t lease = grant.lease;
  if (lease == 0) {
    lease = static_cast<std::int64_t>(mix(entry.command.index.value, std::uint64_t{1}) >> 1);
    while (lease == 0 || leases.find(lease)) lease = (lease + 1) & INT64_MAX;
  }
  if (leases.find(lease)) return refusal_of(Refusal::Why::lease_exists, values);
  if (entry.store.limit_for({{lease_bytes, lease_bytes}, lease_database_bytes}) != kv::Limit::none) {
    return refusal_of(Refusal::Why::no_space, values);
  }
  const std::int64_t seconds = std::max(grant.seconds, lease_seconds_min);
  leases.grant({.lease = lease, .seconds = seconds, .renewed = entry.renewal()}, entry.store.entry().time);
  return Granted{.revision = values.revision(), .lease = lease, .seconds = seconds};
}

// Ends the lease and deletes its keys. Returns false if there is no such lease. If the store numbers its revisions as
// etcd does, the keys of each ended lease are deleted in a separate revision.
bool end(Entry& entry, std::int64_t lease) {
  if (!entry.store.leases().end(lease)) return false;
  entry.evaluator.erase_keys_of(entry.store.owners_of(lease, entry.store.entry().version));
  return true;
}

RevisionOutcome carry_out(Entry& entry, const RevokeLease& revoke) {
  if (!end(entry, revoke.lease)) return refusal_of(Refusal::Why::lease_not_found, entry.store.values());
  return kv::Applied{entry.store.values().revision()};
}

RevisionOutcome carry_out(Entry& entry, const RenewLeases& renew) {
  Renewed renewed{.revision = entry.store.values().revision()};
  for (const std::int64_t lease : renew.leases) {
    renewed.seconds.push_back(entry.store.leases().renew(lease, entry.renewal(), entry.store.entry().time));
  }
  return renewed;
}

RevisionOutcome carry_out(Entry& entry, const EndLeases& ends) {
  for (const EndLeases::Overdue& overdue : ends.leases) {
    const auto state = entry.store.leases().find(overdue.lease);
    if (state && state->renewed == overdue.renewed) end(entry, overdue.lease);
  }
  return kv::Applied{entry.store.values().revision()};
}

RevisionOutcome carry_out(Entry& entry, const CheckpointLeases& checkpoints) {
  if (entry.store.entry().version < versions::v13) return refusal_of(Refusal::Why::no_revisions, entry.store.values());
  for (const auto& lease : checkpoints.leases) entry.store.leases().checkpoint(lease, entry.store.entry().time);
  return kv::Applied{entry.store.values().revision()};
}

RevisionOutcome carry_out(Entry& entry, const Compact& compact) {
  VersionedMap& values = entry.store.values();
  if (compact.revision <= values.compacted()) return refusal_of(Refusal::Why::compacted, values);
  if (compact.revision > values.revision()) return refusal_of(Refusal::Why::future_revision, values);
  values.compact(compact.revision);
  // forget() also records a sample of the history's size. Before group version 10 (!has_begun()), all members must
  // record samples only at the start of a command, so the call is skipped.
  if (entry.store.quota().has_begun()) entry.store.forget(entry.command.time, 0);
  entry.store.free_compacted(freed_at_once);
  return kv::Applied{values.revision()};
}

RevisionOutcome carry_out(Entry& entry, const KeepHistory&) {
  entry.store.free_compacted(freed_at_once);
  return kv::Applied{entry.store.values().revision()};
}

RevisionOutcome carry_out(Entry& entry, const Configure& wanted) {
  if (!entry.store.quota().has_begun() || (wanted.is_of_etcd && entry.store.entry().version < versions::v11)) {
    return refusal_of(Refusal::Why::no_revisions, entry.store.values());
  }
  entry.store.quota().configure(wanted);
  entry.store.forget(entry.command.time, 0);
  return kv::Applied{entry.store.revision()};
}

RevisionOutcome carry_out(Entry& entry, const SetAlarm& wanted) {
  if (entry.store.entry().version < versions::v10) {
    return refusal_of(Refusal::Why::no_revisions, entry.store.values());
  }
  if (!wanted.is_raised) entry.store.forget_refusal();
  if (!entry.store.quota().set_alarm(wanted)) return refusal_of(Refusal::Why::no_space, entry.store.values());
  return kv::Applied{entry.store.revision()};
}

RevisionOutcome carry_out(Entry& entry, const Is<ChangeAccounts, LogIn, RenewTokens> auto& wanted) {
  if (entry.store.entry().version < versions::v10) {
    return refusal_of(Refusal::Why::no_revisions, entry.store.values());
  }
  return apply_to_accounts(entry.store, wanted);
}

Bytes encode_outcome(const MemoryStore& store, RevisionOutcome outcome) {
  auto* refusal = std::get_if<Refusal>(&outcome);
  if (refusal != nullptr && refusal->why == Refusal::Why::no_space && !store.quota().alarms().empty()) {
    refusal->why = Refusal::Why::has_alarm;
  }
  return encode(outcome);
}

// Applies the entry's command, and returns its encoded RevisionOutcome.
Bytes carry_out(Entry& entry) {
  const MemoryStore& store = entry.store;
  if (const auto put = view_put(entry.command.data)) {
    const auto done = entry.evaluator.put(*put, entry.command.buffer);
    if (done) return encode_put_outcome(store.revision().value);
    return encode_outcome(store, refusal_of(done.error(), store.values()));
  }
  const auto& decoded = store.command_in(entry.command.data);
  // admit() keeps invalid commands out of the log. If the log contains one anyway, no member changes anything.
  if (!decoded) return encode_outcome(store, refusal_of(Refusal::Why::no_revisions, store.values()));
  return encode_outcome(store, std::visit([&entry](const auto& any) { return carry_out(entry, any); }, *decoded));
}

// --- queries ---

Result<RevisionAnswer> answer(const MemoryStore& store, const Txn& operations, ValueReader& reader) {
  auto result = Evaluator(store, reader).run(operations);
  if (!result) return fail(result);
  if (!*result) return refusal_of(result->error(), store.values());
  return std::move(**result);
}

bool is_asked_for(const ReadChanges& query, BytesView key) {
  if (!query.keys.contains(key)) return false;
  if (query.among.empty()) return true;
  const auto after =
      std::ranges::upper_bound(query.among, key, {}, [](const KeyRange& one) { return BytesView(one.key); });
  return after != query.among.begin() && std::prev(after)->contains(key);
}

Result<RevisionAnswer> answer(const MemoryStore& store, const ReadChanges& query, ValueReader& reader) {
  const VersionedMap& values = store.values();
  const Revision oldest = query.wants_compacted ? values.first_unfreed() : values.compacted();
  if (query.from < oldest) return refusal_of(Refusal::Why::compacted, values);
  Changes result{.revision = values.revision(), .next = std::max(values.revision() + 1, query.from)};
  result.account_changes = store.account_changes();
  const std::size_t bytes_max = query.page_bytes == 0 ? page_bytes_usual : query.page_bytes;
  std::size_t bytes = 0;
  std::size_t read = 0;
  Revision last = query.from;
  std::uint64_t passed = query.passed.value_or(0);  // changes of the revision `last` read so far
  Result<MvccKeyValue> stored;
  const auto store_in = [&](auto& to, const CowMap::Item& item) {
    stored = stored_of(item.view(), reader);
    if (stored) to = std::move(*stored);
    bytes += size_of(item.view());
    return stored.has_value();
  };
  const auto take = [&](const ChangeLog::Change& change) {
    const auto revision = kv::revision_of_number(change.revision);
    if (std::exchange(last, revision) != revision) passed = 0;
    if ((passed == 0 || query.passed) && (bytes >= bytes_max || read >= changes_read)) {
      result.next = revision;
      result.passed = passed;
      return false;
    }
    ++passed;
    ++read;
    if (!is_asked_for(query, change.now->key())) return true;
    ChangeOfKey& one = result.changes.emplace_back();
    one.is_deletion = change.now->is_deletion();
    if (!store_in(one.now, *change.now)) return false;
    const CowMap::Item* before = query.wants_previous ? values.previous_of(change) : nullptr;
    return before == nullptr || before->owner() == owner_of_stand_in || store_in(one.previous, *before);
  };
  values.visit_changes(query.from, take, passed);
  if (!stored) return fail(stored);
  return result;
}

RevisionAnswer answer(const MemoryStore& store, const ReadLease& query) {
  const VersionedMap& values = store.values();
  const auto state = store.leases().find(query.lease);
  if (!state) return refusal_of(Refusal::Why::lease_not_found, values);
  Leases result{
      .revision = values.revision(), .count = static_cast<std::int64_t>(store.leases().size()), .leases = {*state}};
  if (!query.wants_keys) return result;
  const std::size_t limit = store.result_limit().value_or(SIZE_MAX);
  std::size_t bytes = 0;
  for (const std::uint64_t owner : store.owners_of(query.lease, versions::v10)) {
    for (auto key = store.first_owned(owner); key; key = store.first_owned(owner, result.keys.back() + '\0')) {
      bytes += sizeof(Bytes) + result.keys.emplace_back(*key).size();
      if (bytes / results_in_key_list > limit) return refusal_of(Refusal::Why::result_too_large, values);
    }
  }
  return result;
}

RevisionAnswer answer(const MemoryStore& store, const RenewLeases& renew) {
  Renewed renewed{.revision = store.values().revision()};
  for (const std::int64_t lease : renew.leases) renewed.seconds.push_back(store.leases().restart(lease));
  return renewed;
}

RevisionAnswer answer(const MemoryStore& store, const ReadLeaseStart& query) {
  const VersionedMap& values = store.values();
  if (!store.leases().find(query.lease)) {
    return refusal_of(Refusal::Why::lease_not_found, values);
  }
  return LeaseStart{.revision = values.revision(), .time = store.leases().start_of(query.lease, store.term_began())};
}

RevisionAnswer answer(const MemoryStore& store, const ReadLeases& query) {
  return Leases{.revision = store.revision(),
                .count = static_cast<std::int64_t>(store.leases().size()),
                .leases = store.leases().after(query.after, ReadLeases::page_size)};
}

RevisionAnswer answer(const MemoryStore& store, const ReadOverview&) {
  const VersionedMap& values = store.values();
  return Overview{.revision = values.revision(),
                  .compacted = values.compacted(),
                  .keys = static_cast<std::int64_t>(values.now().size()),
                  .changes = static_cast<std::int64_t>(values.changes() - values.compacted_changes()),
                  .digest = store.contents().digest(),
                  .has_history = values.has_history()};
}

RevisionAnswer answer(const MemoryStore& store, const ReadStoreStatus&) {
  return StoreStatus{.revision = store.revision(),
                     .compacted = store.compacted(),
                     .is_counted = store.is_counted(),
                     .has_settings = store.quota().has_begun(),
                     .has_history = store.values().has_history(),
                     .keys = store.values().now().size(),
                     .data_bytes = store.quota().level(store.contents()).used,
                     .history_bytes = store.quota().history_bytes(store.values()),
                     .settings = store.quota().settings()};
}

RevisionAnswer answer(const MemoryStore& store, const ReadAlarms&) {
  return Alarms{.revision = store.revision(), .members = store.quota().alarms()};
}

RevisionAnswer answer(const MemoryStore& store, const ReadAccounts& query) { return read_accounts(store, query); }

// A Hold query must go to HeldStates::answer(). If one arrives here, it is refused.
RevisionAnswer answer(const MemoryStore& store, const Hold&) {
  return refusal_of(Refusal::Why::no_revisions, store.values());
}

}  // namespace

bool has_put(const Txn& operations) {  // NOLINT(misc-no-recursion): the decoder limits it
  for (const auto* branch : {&operations.then, &operations.otherwise}) {
    for (const Operation& one : *branch) {
      const auto* inner = std::get_if<Txn>(&one.what);
      if (inner != nullptr ? has_put(*inner) : std::holds_alternative<PutOperation>(one.what)) return true;
    }
  }
  return false;
}

Result<node::Applied> apply_revision_command(MemoryStore& store, ValueReader& reader, const node::Command& command) {
  if (!is_configure(command.data)) store.begin_history(command.index);
  Entry entry{.store = store, .command = command, .evaluator = Evaluator(store, reader, command.index)};
  return entry.evaluator.finish(carry_out(entry));
}

Result<node::Queried> queried_of(const Result<RevisionAnswer>& answer) {
  if (!answer) return fail(answer);
  return node::Queried{encode(*answer)};
}

Result<node::Queried> answer_revision_query(const MemoryStore& store, ValueReader& reader, BytesView query,
                                            BytesView user) {
  const auto& decoded = store.query_in(query);
  if (!decoded) return fail(decoded);
  const auto* operations = std::get_if<Txn>(&*decoded);
  if (operations != nullptr && !is_read_only(*operations)) {
    return fail(Code::bad_request, "a query must not write: send the operations as a command");
  }
  const auto answer_any = [&, user]<class Query>(const Query& any) -> Result<RevisionAnswer> {
    if constexpr (std::is_same_v<Query, Needs>) {
      return admitted_as(store, user);
    } else if constexpr (Is<Query, Txn, ReadChanges>) {
      return answer(store, any, reader);
    } else {
      return answer(store, any);
    }
  };
  return queried_of(std::visit(answer_any, *decoded));
}

}  // namespace zraft::machines
