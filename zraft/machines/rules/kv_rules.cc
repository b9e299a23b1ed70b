// SPDX-License-Identifier: Apache-2.0
//
// Translates the native commands and queries (kv/messages.h) to the operations of kv/revisions.h, and translates the
// results back.
#include "zraft/machines/rules/kv_rules.h"

#include <algorithm>
#include <string>
#include <utility>

#include "zraft/base/digest.h"
#include "zraft/machines/rules/evaluator.h"
#include "zraft/machines/rules/ranges.h"

namespace zraft::machines {

using namespace kv;  // NOLINT: this file implements these messages

namespace {

// The highest allowed setting for the size limit of a key, a value or a page. It is well below the size limit of a log
// record (64 MiB), to leave room for the rest of the command.
constexpr std::size_t limit_max = std::size_t{32} << 20;
constexpr std::size_t etcd_value_bytes_max = std::size_t{1536} << 10;

// --- commands ---

Transaction transaction_of(Put&& put) { return {.writes = {{std::move(put.key), std::move(put.value)}}}; }
Transaction transaction_of(Delete&& erase) { return {.writes = {{std::move(erase.key)}}}; }
Transaction transaction_of(CompareAndPut&& put) {
  Transaction all;
  put.expected ? all.if_value(put.key, std::move(*put.expected)) : all.if_absent(put.key);
  return std::move(all.put(std::move(put.key), std::move(put.value)));
}
Transaction transaction_of(CompareAndDelete&& erase) {
  return std::move(Transaction().if_version(erase.key, erase.version).remove(erase.key));
}
Transaction transaction_of(Transaction&& all) { return std::move(all); }

Comparison comparison_of(Condition&& condition) {
  Comparison comparison{.keys = {.key = std::move(condition.key)}, .value = std::move(condition.value)};
  switch (condition.what) {
    case Condition::What::absent: break;
    case Condition::What::exists: comparison.is = Comparison::Is::greater; break;
    case Condition::What::has_value: comparison.of = Comparison::Of::value; break;
    case Condition::What::has_version:
      comparison.of = Comparison::Of::mod_revision;
      // A condition on version 0 must always fail, but a missing key compares equal to 0. So compare with -1.
      comparison.number = condition.version == 0 ? -1 : static_cast<std::int64_t>(condition.version);
  }
  return comparison;
}

// These error texts are results of log entries and must be equal at all members, so they may change only with a new
// group version.
Refused refusal_at(kv::Limit limit) {
  if (limit == kv::Limit::alarm) {
    return {{Code::no_space,
             "the alarm NOSPACE is raised, and nothing was written: make room, and run etcdctl alarm disarm"}};
  }
  if (limit == kv::Limit::memory) {
    return {{Code::no_space,
             "the memory of a node is full, and nothing was written: delete keys in this or another group, or give "
             "the nodes more memory"}};
  }
  return {{Code::no_space,
           "the store has reached its quota, and nothing was written: delete keys, or see `zraft store` to raise the "
           "quota or shorten the history"}};
}

// Runs a command of zraft's own protocol (kv/messages.h). The evaluator can refuse such a command only because the
// store has reached a limit, so each refusal is reported as no_space.
Result<Outcome> outcome_of(Evaluator& evaluator, const KvStore& store, const node::Command& command) {
  const auto done = [&] { return Done{store.revision_after(command.index), evaluator.has_replaced()}; };
  const auto refused = [&] { return refusal_at(store.names_limits() ? evaluator.limit() : kv::Limit::quota); };
  if (const auto put = view_put(command.data)) return evaluator.put(*put, command.buffer) ? Outcome(done()) : refused();
  const Result<Txn> operations = operations_of(command.data);
  if (!operations) return Refused{operations.error()};
  const auto result = evaluator.run(*operations);
  if (!result) return fail(result);
  if (!*result) return refused();
  if ((*result)->has_held) return done();
  Conflict conflict{.actual = std::nullopt, .condition = static_cast<std::uint32_t>(evaluator.failed_comparison())};
  auto actual = evaluator.read_now({.keys = operations->comparisons[conflict.condition].keys, .without_count = true},
                                   item_overhead);
  if (!actual) return fail(actual);
  if (!actual->items.empty()) conflict.actual = std::move(actual->items.front().value);
  return conflict;
}

// --- limits ---

Result<> check_size(std::string_view what, BytesView bytes, std::size_t max) {
  if (bytes.size() <= max) return {};
  return fail(Code::too_large, "the " + std::string(what) + " has " + std::to_string(bytes.size()) +
                                   " bytes, the limit is " + std::to_string(max) + ": make it smaller or raise " +
                                   std::string(what) + "_bytes_max");
}

Result<> check_sizes(BytesView key, BytesView value, const KvLimits& limits) {
  if (key.empty()) return fail(Code::bad_request, "the key is empty: a key has at least one byte");
  if (auto ok = check_size("key", key, limits.key_bytes_max); !ok) return ok;
  return check_size("value", value, limits.value_bytes_max);
}

// Checks the sizes of keys and values. For a command of zraft's own protocol (`is_native`), the limits apply to all
// operations. For clients of etcd they apply only to puts, so these clients may compare and delete keys of any size.
Result<> check_sizes(const Txn& operations, const KvLimits& limits, bool is_native) {
  Result<> ok;
  for (const Comparison& one : operations.comparisons) {
    if (ok && is_native) ok = check_sizes(one.keys.key, one.value, limits);
  }
  for (const auto* branch : {&operations.then, &operations.otherwise}) {
    for (const Operation& one : *branch) {
      if (!ok) return ok;
      const auto* erase = std::get_if<DeleteOperation>(&one.what);
      if (erase != nullptr && is_native) ok = check_sizes(erase->keys.key, {}, limits);
      if (const auto* put = std::get_if<PutOperation>(&one.what)) ok = check_sizes(put->key, put->value, limits);
      if (const auto* inner = std::get_if<Txn>(&one.what)) ok = check_sizes(*inner, limits, is_native);
    }
  }
  return ok;
}

// Returns the limits for clients of etcd, which expect that a request may have 1.5 MiB. Raises the value limit to that
// size, unless the operator has set the limit below its default.
KvLimits limits_for_etcd(KvLimits limits) {
  if (limits.value_bytes_max < KvLimits().value_bytes_max) return limits;
  limits.value_bytes_max = std::max(limits.value_bytes_max, etcd_value_bytes_max);
  return limits;
}

// --- queries ---

RangeOperation range_of(const Scan& scan, const KvLimits& limits) {
  KeyRange keys = KeyRange::of_prefix(scan.prefix);
  if (!scan.start_after.empty()) keys.key = std::max(keys.key, scan.start_after + '\0');
  const auto page_bytes = static_cast<std::uint32_t>(std::clamp<std::size_t>(limits.page_bytes_max, 1, UINT32_MAX));
  return {.keys = std::move(keys), .limit = scan.limit, .without_count = true, .page_bytes = page_bytes};
}
RangeOperation range_of(const Count& count, const KvLimits&) {
  return {.keys = KeyRange::of_prefix(count.prefix), .only_count = true};
}

node::Queried answer_of(Scan&& scan, RangeResult&& range) {
  Page page{.more = range.has_more || range.is_cut};
  page.items.reserve(range.items.size());
  for (MvccKeyValue& item : range.items) {
    page.items.push_back({number_of(item.mod_revision), std::move(item.key), std::move(item.value), item.owner});
  }
  return {.result = encode(Answer(std::move(page))), .watchable = {{.key = std::move(scan.prefix), .is_prefix = true}}};
}
node::Queried answer_of(Count&& count, RangeResult&& range) {
  const Answer answer = Counted{.count = static_cast<std::uint64_t>(range.count)};
  return {.result = encode(answer), .watchable = {{.key = std::move(count.prefix), .is_prefix = true}}};
}

Result<node::Queried> answer_to(const KvStore& store, ValueReader& values, Get&& get, const KvLimits&) {
  Answer answer = Absent{};
  Result<Piece> value;
  const auto take = [&](const KvItem& item) {
    value = values.read(item, /*is_sought=*/true);
    if (value) answer = Found{item.revision, Bytes(value->bytes), item.owner};
    return false;
  };
  if (auto ok = store.visit(Keys(get.key), store.revision(), std::ref(take)); !ok) return fail(ok);
  if (!value) return fail(value);
  node::Queried queried{.result = encode(answer)};
  queried.watchable.push_back({.key = std::move(get.key), .is_prefix = false});
  return queried;
}

template <class ScanOrCount>
Result<node::Queried> answer_to(const KvStore& store, ValueReader& values, ScanOrCount query, const KvLimits& limits) {
  Result<RangeResult> range = Evaluator(store, values).read_now(range_of(query, limits), page_item_overhead);
  if (!range) return fail(range);
  return answer_of(std::move(query), std::move(*range));
}

}  // namespace

Result<> KvLimits::valid() const {
  const auto one = [](std::string_view name, std::size_t value) -> Result<> {
    if (value > 0 && value <= limit_max) return {};
    return fail(Code::bad_request, std::string(name) + " is " + std::to_string(value) + ": give 1 to " +
                                       std::to_string(limit_max) + " bytes");
  };
  if (auto ok = one("key_bytes_max", key_bytes_max); !ok) return ok;
  if (auto ok = one("value_bytes_max", value_bytes_max); !ok) return ok;
  return one("page_bytes_max", page_bytes_max);
}

std::unexpected<Error> no_revisions() {
  return fail(Code::unsupported,
              "the backend of the group keeps no revisions: create a group with the backend `memory`");
}

Result<Txn> operations_of(BytesView bytes) {
  Result<Command> command = decode_command(bytes);
  if (!command) return fail(command);
  if (auto ok = kv::check(*command); !ok) return fail(ok);
  Transaction all = std::visit([](auto& any) { return transaction_of(std::move(any)); }, *command);
  Txn operations;
  for (Condition& condition : all.conditions) operations.comparisons.push_back(comparison_of(std::move(condition)));
  for (Write& write : all.writes) {
    auto& what = operations.then.emplace_back().what;
    if (write.value) {
      what.emplace<PutOperation>(PutOperation{.key = std::move(write.key), .value = std::move(*write.value)});
    } else {
      what.emplace<DeleteOperation>().keys.key = std::move(write.key);
    }
  }
  return operations;
}

Result<> admit_command(BytesView command, const KvLimits& limits) {
  const bool is_native = !is_revision_command(command);
  const KvLimits wanted = is_native ? limits : limits_for_etcd(limits);
  if (const auto put = view_put(command)) return check_sizes(put->key, put->value, wanted);
  if (is_native) {
    if (has_more_operations(command, limits.operations_max)) {
      return fail(Code::too_large,
                  "the memory of the node allows " + std::to_string(limits.operations_max) +
                      " conditions and writes in a transaction: split it, or give the node more memory");
    }
    const Result<Txn> operations = operations_of(command);
    return operations ? check_sizes(*operations, wanted, true) : fail(operations);
  }
  const bool may_have_large_value = command.size() > wanted.value_bytes_max;
  const auto decoded =
      may_have_large_value ? decode_revision_command(command) : decode_revision_command_without_values(command);
  if (!decoded) return fail(decoded);
  const auto* operations = std::get_if<Txn>(&*decoded);
  return operations == nullptr ? Result<>() : check_sizes(*operations, wanted, false);
}

Result<node::Applied> apply_command(KvStore& store, ValueReader& values, const node::Command& command) {
  Evaluator evaluator(store, values, command.index, command.is_ephemeral ? command.session.value : 0);
  const Result<Outcome> outcome = outcome_of(evaluator, store, command);
  if (!outcome) return fail(outcome);
  Result<node::Applied> applied = evaluator.finish(encode(*outcome));
  if (applied) applied->is_declined = std::holds_alternative<Conflict>(*outcome);
  return applied;
}

Result<node::Applied> expire_session(KvStore& store, raft::Index index, node::SessionId session) {
  ValueReader unused;
  Evaluator evaluator(store, unused, index);
  evaluator.erase_keys_of({&session.value, 1});
  return evaluator.finish({});
}

Result<node::Queried> answer_query(const KvStore& store, ValueReader& values, BytesView query, const KvLimits& limits) {
  Result<kv::Query> decoded = decode_query(query);
  if (!decoded) return fail(decoded);
  return std::visit([&](auto& any) { return answer_to(store, values, std::move(any), limits); }, *decoded);
}

Result<std::uint64_t> digest_of(const KvStore& store) {
  std::uint64_t hash = 0;
  std::uint64_t items = 0;
  ValueReader values;
  Result<Piece> value;
  const auto visit = [&](const KvItem& item) {
    value = values.read(item);
    if (value) hash = mix(mix(mix(mix(hash, item.key), value->bytes), item.revision), item.owner);
    ++items;
    return value.has_value();
  };
  if (auto ok = store.visit({{}, no_end}, store.revision(), visit); !ok) return fail(ok);
  if (!value) return fail(value);
  return mix(hash, items);
}

}  // namespace zraft::machines
