// SPDX-License-Identifier: Apache-2.0
//
// See revision_messages.h.
#include "sim/revision_messages.h"

#include <utility>
#include <variant>

#include "zraft/kv/revisions.h"

namespace zraft::sim {

namespace {

using Kind = Operation::Kind;
using Outcome = Operation::Outcome;

kv::Comparison expectation_of(const Operation& op) {
  kv::Comparison expected{.keys = {.key = op.key}};
  if (op.expected_version != 0) {
    expected.of = kv::Comparison::Of::mod_revision;
    expected.number = static_cast<std::int64_t>(op.expected_version);
  } else if (op.expected) {
    expected.of = kv::Comparison::Of::value;
    expected.value = *op.expected;
  } else {
    expected.of = kv::Comparison::Of::create_revision;  // compared with 0, which means that the key does not exist
  }
  return expected;
}

std::optional<Told> told_by(const kv::RangeResult& range, Outcome outcome) {
  if (range.items.size() > 1 || range.count != std::ssize(range.items)) return std::nullopt;
  if (range.items.empty()) return Told{.outcome = outcome};
  const kv::MvccKeyValue& item = range.items.front();
  return Told{.outcome = outcome, .found = item.value, .version = kv::number_of(item.mod_revision)};
}

std::optional<Told> told_by(const kv::PutResult& put) {
  Told told{.outcome = Outcome::done, .existed = put.previous.has_value()};
  if (put.previous) told.found = put.previous->value;
  told.version = kv::number_of(put.revision);
  return told;
}

// A deletion that finds no key creates no revision, so its result has no version.
std::optional<Told> told_by(const kv::DeleteResult& erase) {
  if (erase.deleted != std::ssize(erase.previous) || erase.deleted > 1) return std::nullopt;
  Told told{.outcome = Outcome::done, .existed = erase.deleted == 1};
  if (erase.deleted == 0) return told;
  told.found = erase.previous.front().value;
  told.version = kv::number_of(erase.revision);
  return told;
}

std::optional<Told> told_by(const Operation& op, const kv::TxnResult& result) {
  if (result.results.size() != 1) return std::nullopt;
  const auto& what = result.results.front().what;
  if (const auto* range = std::get_if<kv::RangeResult>(&what)) {
    return told_by(*range, op.kind == Kind::get ? Outcome::done : Outcome::conflict);
  }
  if (const auto* put = std::get_if<kv::PutResult>(&what)) return told_by(*put);
  const auto* erase = std::get_if<kv::DeleteResult>(&what);
  return erase == nullptr ? std::nullopt : told_by(*erase);
}

}  // namespace

Bytes encoded_with_revisions(const Operation& op) {
  const kv::Operation read{kv::RangeOperation{.keys = {.key = op.key}}};
  if (op.kind == Kind::get) return kv::encode(kv::RevisionQuery(kv::Txn{.then = {read}}));
  kv::Txn all;
  if (op.removes()) {
    all.then.push_back({kv::DeleteOperation{.keys = {.key = op.key}, .wants_previous = true}});
  } else {
    all.then.push_back({kv::PutOperation{.key = op.key, .value = op.value, .wants_previous = true}});
  }
  if (op.kind == Kind::compare_and_put || op.kind == Kind::compare_and_remove) {
    all.comparisons.push_back(expectation_of(op));
    all.otherwise.push_back(read);
  }
  return kv::encode(kv::RevisionCommand(std::move(all)));
}

std::optional<Told> told_with_revisions(const Operation& op, BytesView answer) {
  if (op.kind == Kind::get) {
    const auto decoded = kv::decode_revision_answer(answer);
    const auto* result = decoded ? std::get_if<kv::TxnResult>(&*decoded) : nullptr;
    return result == nullptr ? std::nullopt : told_by(op, *result);
  }
  const auto decoded = kv::decode_revision_outcome(answer);
  const auto* refusal = decoded ? std::get_if<kv::Refusal>(&*decoded) : nullptr;
  if (refusal != nullptr && refusal->why == kv::Refusal::Why::no_space) return Told{.outcome = Outcome::failed};
  const auto* result = decoded ? std::get_if<kv::TxnResult>(&*decoded) : nullptr;
  return result == nullptr ? std::nullopt : told_by(op, *result);
}

}  // namespace zraft::sim
