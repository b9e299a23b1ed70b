// SPDX-License-Identifier: Apache-2.0
//
// See bulk.h. The revision from which each bulk is read is chosen before the comparisons have run, so both branches of
// a nested transaction count as if they ran.
#include "zraft/etcd/calls/bulk.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <ranges>
#include <utility>
#include <variant>

#include "zraft/etcd/messages/key_set.h"

namespace zraft::etcd {
namespace {

constexpr std::int64_t few_keys = 4;

// The revision at which the key-value pairs that an operation returns can be read later. `own_revision` is the revision
// that a range operation names. `before` and `after` are the revisions just before and after the transaction.
enum class Source : std::uint8_t { own_revision, before, after };
using Sources = std::map<const kv::Operation*, Source>;

// Returns a range operation that reads the same key-value pairs as `operation` returns; nullopt if it returns no pairs.
// Requires: `operation` is not a nested transaction.
std::optional<kv::RangeOperation> bulk_of(const kv::Operation& operation) {
  if (const auto* put = std::get_if<kv::PutOperation>(&operation.what)) {
    if (put->wants_previous) return kv::RangeOperation{.keys = {.key = put->key}};
  } else if (const auto* erase = std::get_if<kv::DeleteOperation>(&operation.what)) {
    if (erase->wants_previous) return kv::RangeOperation{.keys = erase->keys};
  } else if (const auto& range = std::get<kv::RangeOperation>(operation.what); !range.only_count) {
    return range;
  }
  return std::nullopt;
}

void add_written(const kv::Operation& operation, KeySet& written) {
  if (const auto* put = std::get_if<kv::PutOperation>(&operation.what)) written.add(kv::KeyRange{.key = put->key});
  if (const auto* erase = std::get_if<kv::DeleteOperation>(&operation.what)) written.add(erase->keys);
}

void flatten(const std::vector<kv::Operation>& branch, std::vector<const kv::Operation*>& all) {
  for (const kv::Operation& operation : branch) {
    if (const auto* inner = std::get_if<kv::Txn>(&operation.what)) {
      flatten(inner->then, all);
      flatten(inner->otherwise, all);
    } else {
      all.push_back(&operation);
    }
  }
}

// Finds, for each operation, a revision at which its key-value pairs can be read later. If several Sources fit, takes
// the first in the enum. Omits operations that return no pairs, and those whose pairs exist only in the middle of the
// transaction.
Sources sources_of(const kv::Txn& request) {
  Sources sources;
  for (const auto* branch : {&request.then, &request.otherwise}) {
    std::vector<const kv::Operation*> all;
    flatten(*branch, all);
    KeySet earlier;
    for (const kv::Operation* operation : all) {
      const auto range = bulk_of(*operation);
      if (range && range->revision > 0) sources.emplace(operation, Source::own_revision);
      if (range && !earlier.overlaps(range->keys)) sources.emplace(operation, Source::before);
      add_written(*operation, earlier);
    }
    KeySet later;
    for (const kv::Operation* operation : all | std::views::reverse) {
      add_written(*operation, later);
      const auto range = bulk_of(*operation);
      if (range && !later.overlaps(range->keys)) sources.emplace(operation, Source::after);
    }
  }
  return sources;
}

// Changes `copy`, a copy of `branch`, so that the operations in `sources` return no key-value pairs.
void remove_bulk(const std::vector<kv::Operation>& branch, const Sources& sources, std::vector<kv::Operation>& copy) {
  for (std::size_t at = 0; at < branch.size(); ++at) {
    auto& what = copy[at].what;
    if (const auto* inner = std::get_if<kv::Txn>(&branch[at].what)) {
      remove_bulk(inner->then, sources, std::get<kv::Txn>(what).then);
      remove_bulk(inner->otherwise, sources, std::get<kv::Txn>(what).otherwise);
    }
    if (!sources.contains(&branch[at])) continue;
    if (auto* range = std::get_if<kv::RangeOperation>(&what)) range->only_count = true;
    if (auto* put = std::get_if<kv::PutOperation>(&what)) put->wants_previous = false;
    if (auto* erase = std::get_if<kv::DeleteOperation>(&what)) erase->wants_previous = false;
  }
}

struct Step {
  const kv::Operation* operation = nullptr;
  kv::OperationResult* result = nullptr;
};

// Appends to `steps` each operation of `request` that has run, with its result.
void list_steps(const kv::Txn& request, kv::TxnResult& result, std::vector<Step>& steps) {
  const std::vector<kv::Operation>& branch = result.has_held ? request.then : request.otherwise;
  for (std::size_t at = 0; at < branch.size(); ++at) {
    kv::OperationResult& own = result.results.at(at);
    if (const auto* inner = std::get_if<kv::Txn>(&branch[at].what)) {
      list_steps(*inner, std::get<kv::TxnResult>(own.what), steps);
    } else {
      steps.push_back({.operation = &branch[at], .result = &own});
    }
  }
}

bool has_changed_keys(const Step& step) {
  const auto* erased = std::get_if<kv::DeleteResult>(&step.result->what);
  return erased == nullptr ? std::holds_alternative<kv::PutResult>(step.result->what) : erased->deleted > 0;
}

}  // namespace

kv::Txn without_bulk(const kv::Txn& request) {
  const Sources sources = sources_of(request);
  kv::Txn copy = request;
  remove_bulk(request.then, sources, copy.then);
  remove_bulk(request.otherwise, sources, copy.otherwise);
  return copy;
}

bool may_have_much_bulk(const kv::Txn& request, bool counts_single_keys) {
  return std::ranges::any_of(std::array{&request.then, &request.otherwise}, [=](const auto* branch) {
    std::vector<const kv::Operation*> all;
    flatten(*branch, all);
    std::int64_t keys = 0;
    for (const kv::Operation* operation : all) {
      const auto range = bulk_of(*operation);
      if (!range || (range->keys.end.empty() && !counts_single_keys)) continue;
      const bool has_low_limit = range->limit > 0 && range->limit <= few_keys;
      keys += range->keys.end.empty() ? 1 : has_low_limit ? range->limit : few_keys + 1;
    }
    return keys > few_keys;
  });
}

// Builds a transaction without conditions. Its `otherwise` branch reads the keys whose previous values `request` asks
// for. That branch never runs, but the store checks the rights for both branches.
kv::Txn rights_for_previous(const kv::Txn& request) {
  std::vector<const kv::Operation*> all;
  flatten(request.then, all);
  flatten(request.otherwise, all);
  kv::Txn reads;
  for (const kv::Operation* operation : all) {
    auto range = std::holds_alternative<kv::RangeOperation>(operation->what) ? std::nullopt : bulk_of(*operation);
    if (!range) continue;
    range->only_count = true;
    reads.otherwise.emplace_back().what.emplace<kv::RangeOperation>(std::move(*range));
  }
  return reads;
}

std::size_t bulk_bytes(const kv::TxnResult& result) {
  std::size_t bytes = 0;
  const auto add = [&bytes](const kv::MvccKeyValue& item) {
    bytes += sizeof item + item.key.size() + item.value.size();
  };
  for (const kv::OperationResult& one : result.results) {
    if (const auto* range = std::get_if<kv::RangeResult>(&one.what)) std::ranges::for_each(range->items, add);
    if (const auto* erased = std::get_if<kv::DeleteResult>(&one.what)) std::ranges::for_each(erased->previous, add);
    if (const auto* put = std::get_if<kv::PutResult>(&one.what); put != nullptr && put->previous) add(*put->previous);
    if (const auto* inner = std::get_if<kv::TxnResult>(&one.what)) bytes += bulk_bytes(*inner);
  }
  return bytes;
}

void drop_bulk(const kv::Txn& request, kv::TxnResult& result) {
  for (const Bulk& bulk : missing_bulk(request, result)) {
    auto& what = bulk.result->what;
    if (auto* range = std::get_if<kv::RangeResult>(&what)) range->items = std::vector<kv::MvccKeyValue>();
    if (auto* erased = std::get_if<kv::DeleteResult>(&what)) erased->previous = std::vector<kv::MvccKeyValue>();
    if (auto* put = std::get_if<kv::PutResult>(&what)) put->previous.reset();
  }
}

std::vector<Bulk> missing_bulk(const kv::Txn& request, kv::TxnResult& result) {
  const Sources sources = sources_of(request);
  std::vector<Step> steps;
  list_steps(request, result, steps);
  const kv::Revision before = std::ranges::any_of(steps, has_changed_keys) ? result.revision - 1 : result.revision;
  std::vector<Bulk> missing;
  for (const Step& step : steps) {
    const auto source = sources.find(step.operation);
    auto range = bulk_of(*step.operation);
    if (source == sources.end() || !range) continue;
    if (source->second != Source::own_revision) {
      range->revision = source->second == Source::before ? before : result.revision;
    }
    range->without_count = true;
    // Skips revision 0: the store had no keys then, and a read would take 0 as the current revision.
    if (range->revision > 0) missing.push_back({.result = step.result, .range = std::move(*range)});
  }
  return missing;
}

}  // namespace zraft::etcd
