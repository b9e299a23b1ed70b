// SPDX-License-Identifier: Apache-2.0
//
// See evaluator.h. The sections of this file follow the three steps of a Txn.
#include "zraft/machines/rules/evaluator.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "zraft/kv/messages.h"
#include "zraft/machines/rules/ranges.h"

namespace zraft::machines {
namespace {

using kv::Comparison;

// A range deletion collects about this many bytes of keys, deletes those keys, and then collects the next batch.
constexpr std::size_t erased_bytes_at_once = std::size_t{64} << 10;

const std::vector<kv::Operation>& branch_of(const kv::Txn& operations, bool has_held) {
  return has_held ? operations.then : operations.otherwise;
}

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

Growth quota_bytes_of(const KvItem& item) { return growth_of(item.key.size(), item.value_size(), item.owner != 0); }

// Searches `rest` for the bytes of `value`. If they are found, points `value` to them, advances `rest` past them, and
// returns true. To stay fast for any input, the search tries only the first position at which the first 16 bytes of
// `value` occur.
bool take_equal(BytesView& rest, BytesView& value) {
  constexpr std::size_t sought = 16;
  const std::size_t at = rest.find(value.substr(0, sought));
  const bool is_found = at != BytesView::npos && rest.substr(at, value.size()) == value;
  if (is_found) value = rest.substr(at, value.size());
  rest = is_found ? rest.substr(at + value.size()) : BytesView();
  return is_found;
}

bool may_be_large(const kv::RangeOperation& range) { return !range.only_count && range.page_bytes == 0; }

bool needs_item_before(const kv::PutOperation& put) { return put.keeps_value || put.keeps_owner || put.wants_previous; }

}  // namespace

template <class Value>
Value Evaluator::take(Result<Value> result) {
  if (result) return std::move(*result);
  if (state_) state_ = fail(result);
  return {};
}

template <class Visit>
void Evaluator::visit(Keys keys, Visit visit) {
  const Result<> visited = store_.visit(keys, store_.revision(), std::ref(visit));
  if (state_) state_ = visited;
}

// Requires: the store supports revisions. In other stores, the key and value of the returned item would dangle once
// visit() has returned.
std::optional<KvItem> Evaluator::find(BytesView key) {
  std::optional<KvItem> found;
  visit(Keys(key), [&found](const KvItem& item) { return (found = item).has_value(); });
  return found;
}

Result<Evaluator::Ran> Evaluator::run(const kv::Txn& operations, Piece command) {
  Result<Ran> ran(std::in_place, check_and_run(operations, std::move(command)));
  if (!state_) ran = fail(state_);
  return ran;
}

Evaluator::Ran Evaluator::check_and_run(const kv::Txn& operations, Piece command) {
  const std::optional<std::size_t> store_limit = store_.result_limit();
  plan_.bytes_max = std::min(store_limit.value_or(SIZE_MAX), result_bytes_max);
  choose(operations);
  if (const auto why = check(operations)) return std::unexpected(*why);
  // Estimates the size of the result. Each range read may also return what this transaction writes, so the written
  // bytes count once per range. Since group version 12, ranges that only count keys are left out.
  if (plan_.bytes_read + plan_.bytes_written * (store_limit ? plan_.large_ranges : plan_.ranges) > plan_.bytes_max) {
    return std::unexpected(Why::result_too_large);
  }
  if (!puts_.empty() && !has_room(puts_)) return std::unexpected(Why::no_space);
  if (plan_.has_written) revision_ = writable_->begin_change(entry_);
  plan_.step = 0;
  if (plan_.bytes_written >= command.bytes.size() / 2) command_ = std::move(command);
  return carry_out(operations);
}

std::expected<void, Evaluator::Why> Evaluator::put(kv::PutView put, const std::shared_ptr<const void>& buffer) {
  const KvItem item{.key = put.key, .value = put.value, .owner = owner_};
  if (!has_room({&item, 1})) return std::unexpected(Why::no_space);
  revision_ = writable_->begin_change(entry_);
  write(item, put.is_mostly_value() ? buffer : nullptr);
  return {};
}

void Evaluator::erase_keys_of(std::span<const std::uint64_t> owners) {
  revision_ = writable_->begin_change(entry_);
  have_expired_ = true;
  for (const std::uint64_t owner : owners) {
    while (const std::optional<BytesView> key = store_.first_owned(owner)) erase_key(Bytes(*key));
    for (Bytes& key : take(store_.owned_by(owner))) erase_key(std::move(key));
  }
}

Result<node::Applied> Evaluator::finish(Bytes&& result) {
  if (!state_) return fail(state_);
  if (are_changes_long_) writable_->list_changes(first_revision_, have_expired_);
  return node::Applied{.result = std::move(result), .changes = std::move(changes_)};
}

// --- 1. the comparisons choose the branches ---

bool Evaluator::holds_for(const Comparison& comparison, const KvItem& item) {
  const auto with = [&](auto number) {
    return is_true(static_cast<std::int64_t>(number), comparison.is, comparison.number);
  };
  switch (comparison.of) {
    case Comparison::Of::writes: return with(item.writes);
    case Comparison::Of::create_revision: return with(item.create_revision);
    case Comparison::Of::mod_revision: return with(item.revision);
    case Comparison::Of::lease: return with(kv::id_of_owner(item.owner));
    case Comparison::Of::value:
      return is_true(take(values_.read(item)).bytes, comparison.is, BytesView(comparison.value));
  }
  return false;
}

bool Evaluator::holds(const Comparison& comparison) {
  // An empty range is compared as one missing key. If the range has keys, visit() overwrites this result.
  bool has_held = comparison.of != Comparison::Of::value && holds_for(comparison, {});
  visit(comparison.keys, [&](const KvItem& item) { return has_held = holds_for(comparison, item); });
  return has_held;
}

void Evaluator::choose(const kv::Txn& operations) {
  const auto& all = operations.comparisons;
  const auto failed = std::ranges::find_if_not(all, [this](const Comparison& one) { return holds(one); });
  if (failed != all.end()) failed_comparison_ = static_cast<std::size_t>(failed - all.begin());
  plan_.path.push_back(failed == all.end());
  for (const kv::Operation& one : branch_of(operations, failed == all.end())) {
    if (const auto* inner = std::get_if<kv::Txn>(&one.what)) choose(*inner);
  }
}

// --- 2. the first reason for which the chosen operations cannot run ---

std::optional<Evaluator::Why> Evaluator::check(const kv::Txn& operations) {
  for (const kv::Operation& one : branch_of(operations, plan_.path[plan_.step++])) {
    const auto why = std::visit([this](const auto& any) { return check(any); }, one.what);
    if (why) return why;
  }
  return std::nullopt;
}

std::optional<Evaluator::Why> Evaluator::check(const kv::RangeOperation& range) {
  if (range.revision != 0 && range.revision > store_.revision()) return Why::future_revision;
  if (range.revision != 0 && range.revision < store_.compacted()) return Why::compacted;
  ++plan_.ranges;
  if (!range.only_count) ++plan_.large_ranges;
  if (!may_be_large(range)) return std::nullopt;
  if (range.limit <= 0 || plan_.has_written) {
    add_size(range);
  } else if (plan_.bytes_read <= plan_.bytes_max) {
    plan_.read_early.push_back(take(read_within(store_, values_, range, plan_.bytes_max, plan_.bytes_read)));
  }
  return std::nullopt;
}

std::optional<Evaluator::Why> Evaluator::check(const kv::PutOperation& put) {
  plan_.has_written = true;
  if (!put.keeps_owner && put.lease != 0 && !store_.owner_of(put.lease)) return Why::lease_not_found;
  const std::optional<KvItem> before = needs_item_before(put) ? find(put.key) : std::nullopt;
  if (put.key.empty() || ((put.keeps_value || put.keeps_owner) && !before)) return Why::key_not_found;
  const KvItem& item = puts_.emplace_back(item_of(put, before));
  plan_.bytes_written += size_of(item) + (put.keeps_value ? put.value.size() : 0);
  if (put.wants_previous && before) plan_.bytes_read += size_of(*before);
  return std::nullopt;
}

std::optional<Evaluator::Why> Evaluator::check(const kv::DeleteOperation& erase) {
  if (erase.wants_previous) add_size({.keys = erase.keys});
  erased_.emplace_back(erase.keys);
  plan_.has_written = true;
  return std::nullopt;
}

void Evaluator::add_size(const kv::RangeOperation& range) {
  if (plan_.bytes_read > plan_.bytes_max) return;
  plan_.bytes_read += take(result_size(store_, range, plan_.bytes_max - plan_.bytes_read));
}

// True if the puts stay within the store's limits. The space that the transaction frees by replacing or deleting items
// is slow to compute, so it is counted only if the puts would not fit otherwise.
bool Evaluator::has_room(std::span<const KvItem> puts) {
  Demand demand;
  for (const KvItem& item : puts) {
    demand.growth += quota_bytes_of(item);
    demand.database += database_bytes(item.key.size(), item.value_size());
  }
  limit_ = store_.limit_for(demand);
  if (limit_ != kv::Limit::none) {
    subtract_freed(puts, demand.growth);
    limit_ = store_.limit_for(demand);
  }
  writable_->note_demand(demand, limit_);
  return limit_ == kv::Limit::none;
}

void Evaluator::subtract_freed(std::span<const KvItem> puts, Growth& growth) {
  for (const KvItem& item : puts) {
    if (const std::optional<KvItem> before = find(item.key)) growth -= quota_bytes_of(*before);
  }
  std::set<BytesView> counted;  // avoids counting a key twice if deleted ranges overlap
  for (const Keys keys : erased_) {
    visit(keys, [&](const KvItem& item) {
      if (counted.insert(item.key).second) growth -= quota_bytes_of(item);
      return growth.bytes > 0 || growth.memory > 0;
    });
  }
}

// --- 3. the operations run, and can no longer be refused ---

kv::TxnResult Evaluator::carry_out(const kv::Txn& operations) {
  kv::TxnResult result{.revision = 0, .has_held = plan_.path[plan_.step++]};
  for (const kv::Operation& one : branch_of(operations, result.has_held)) {
    kv::OperationResult& to = result.results.emplace_back();
    std::visit(
        [this, &to](const auto& any) {
          auto done = this->carry_out(any);
          to.what.emplace<decltype(done)>(std::move(done));
        },
        one.what);
  }
  result.revision = store_.revision();
  return result;
}

Result<kv::RangeResult> Evaluator::read_now(const kv::RangeOperation& range, std::size_t overhead) const {
  return read(store_, values_, range, overhead);
}

kv::RangeResult Evaluator::carry_out(const kv::RangeOperation& range) {
  const bool was_read = may_be_large(range) && range.limit > 0 && plan_.next_read < plan_.read_early.size();
  return was_read ? std::move(plan_.read_early[plan_.next_read++]) : take(read(store_, values_, range));
}

kv::PutResult Evaluator::carry_out(const kv::PutOperation& put) {
  kv::PutResult result;
  const std::optional<KvItem> before = needs_item_before(put) ? find(put.key) : std::nullopt;
  if (put.wants_previous && before) result.previous = take(stored_of(*before, values_));
  KvItem item = item_of(put, before);
  const bool is_shared = item.value.size() > small_value_bytes && take_equal(command_.bytes, item.value);
  write(item, is_shared ? command_.owner : nullptr);
  result.revision = store_.revision();
  return result;
}

// Deletes the range in batches. Each batch relies on the deletions of earlier batches being visible at once. A store
// without revisions may delay deletions, but it only gets deletions of single keys, which need one batch.
kv::DeleteResult Evaluator::carry_out(const kv::DeleteOperation& erase) {
  kv::DeleteResult result;
  for (bool has_more = true; std::exchange(has_more, false);) {
    std::vector<Bytes> keys;
    std::size_t bytes = 0;
    visit(erase.keys, [&](const KvItem& item) {
      has_more = bytes >= erased_bytes_at_once;
      if (has_more) return false;
      bytes += sizeof(Bytes) + keys.emplace_back(item.key).size();
      if (erase.wants_previous) result.previous.push_back(take(stored_of(item, values_)));
      return true;
    });
    for (Bytes& key : keys) erase_key(std::move(key));
    result.deleted += std::ssize(keys);
  }
  result.revision = store_.revision();
  return result;
}

KvItem Evaluator::item_of(const kv::PutOperation& put, const std::optional<KvItem>& before) const {
  KvItem item{.key = put.key, .value = put.keeps_value && before ? before->value : put.value, .owner = owner_};
  if (put.keeps_value && before) item.large = before->large;
  if (put.keeps_owner && before) {
    item.owner = before->owner;
  } else if (put.lease != 0) {
    item.owner = store_.owner_of(put.lease).value_or(kv::owner_of_lease(put.lease));
  }
  return item;
}

// Encodes the event for watches before it calls put(), because `item.value` may point into the item that put()
// replaces.
void Evaluator::write(KvItem item, std::shared_ptr<const void> buffer) {
  item.revision = revision_;
  if (count_change(item.key.size() + item.value_size())) {
    const Piece value = take(values_.read(item));
    changes_.push_back({.key = Bytes(item.key), .event = kv::encode_put_event(revision_, item.owner, value.bytes)});
  }
  has_replaced_ |= take(writable_->put(item, std::move(buffer)));
}

void Evaluator::erase_key(Bytes key) {
  has_replaced_ |= take(writable_->erase(key));
  if (!count_change(key.size())) return;
  changes_.push_back({.key = std::move(key),
                      .event = encode(kv::Event(kv::DeletedEvent{.version = revision_, .expired = have_expired_}))});
}

bool Evaluator::count_change(std::size_t bytes) {
  if (changes_bytes_ == 0) first_revision_ = revision_;
  changes_bytes_ += sizeof(node::Change) + bytes;
  are_changes_long_ = changes_bytes_ > copied_changes_bytes_max && store_.can_list_changes();
  if (are_changes_long_) changes_ = std::vector<node::Change>();
  return !are_changes_long_;
}

}  // namespace zraft::machines
