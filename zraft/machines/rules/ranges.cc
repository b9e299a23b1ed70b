// SPDX-License-Identifier: Apache-2.0
//
// See ranges.h. Items are chosen and sorted as views, and only those of the result are copied.
#include "zraft/machines/rules/ranges.h"

#include <algorithm>
#include <compare>
#include <cstdint>
#include <utility>
#include <vector>

namespace zraft::machines {
namespace {

using SortedBy = kv::RangeOperation::SortedBy;

// A sorted read with a limit repeatedly sorts the items found so far, and drops those beyond the limit. It collects at
// least this many new items between two sorts.
constexpr std::ptrdiff_t sorted_at_least = 100;

// The reason why a read returned only some items of the range.
struct Rest {
  bool has_more = false;  // the limit left out some items
  bool is_cut = false;    // the page is full
};

kv::Revision revision_of(const KvStore& store, const kv::RangeOperation& range) {
  return range.revision <= 0 ? store.revision() : range.revision;
}

std::size_t limit_of(const kv::RangeOperation& range) {
  return range.limit > 0 ? static_cast<std::size_t>(range.limit) : SIZE_MAX;
}

bool is_wanted(const kv::RangeOperation& range, const KvItem& item) {
  const kv::Revision mod_revision = kv::revision_of_number(item.revision);
  const kv::Revision create_revision = kv::revision_of_number(item.create_revision);
  return (range.max_mod_revision == 0 || mod_revision <= range.max_mod_revision) &&
         (range.min_mod_revision == 0 || mod_revision >= range.min_mod_revision) &&
         (range.max_create_revision == 0 || create_revision <= range.max_create_revision) &&
         (range.min_create_revision == 0 || create_revision >= range.min_create_revision);
}

// Compares two items by the field `by`. Values are read again for each comparison instead of being kept, because all
// values of a range together may not fit into memory.
Result<std::strong_ordering> compare(const KvItem& a, const KvItem& b, SortedBy by, ValueReader& values) {
  switch (by) {
    case SortedBy::key: return a.key <=> b.key;
    case SortedBy::writes: return a.writes <=> b.writes;
    case SortedBy::create_revision: return a.create_revision <=> b.create_revision;
    case SortedBy::mod_revision: return a.revision <=> b.revision;
    case SortedBy::value: break;
  }
  const Result<Piece> left = values.read(a);
  const Result<Piece> right = left ? values.read(b) : fail(left);
  if (!right) return fail(right);
  return left->bytes <=> right->bytes;
}

kv::MvccKeyValue without_value(const KvItem& item) {
  return {.key = Bytes(item.key),
          .value = {},
          .create_revision = kv::revision_of_number(item.create_revision),
          .mod_revision = kv::revision_of_number(item.revision),
          .writes = static_cast<std::int64_t>(item.writes),
          .owner = item.owner};
}

// Calls `take` for the items that pass the range's revision filters, in key order. Stops after `limit` items, or when
// the items would exceed `range.page_bytes`.
template <class Take>
Result<Rest> take_in_key_order(const KvStore& store, const kv::RangeOperation& range, std::size_t limit,
                               std::size_t overhead, Take take) {
  Rest rest;
  std::size_t taken = 0;
  std::size_t bytes = 0;
  const auto visit = [&](const KvItem& item) {
    if (!is_wanted(range, item)) return true;
    bytes += overhead + item.key.size() + item.value_size();
    rest.has_more = taken == limit;
    rest.is_cut = !rest.has_more && range.page_bytes != 0 && bytes > range.page_bytes && taken != 0;
    if (rest.has_more || rest.is_cut) return false;
    ++taken;
    return take(item);
  };
  if (auto ok = store.visit(range.keys, revision_of(store, range), std::ref(visit)); !ok) return fail(ok);
  return rest;
}

// Like take_in_key_order(), but in the order of `is_before`. With `has_limit_first`, the limit applies before the sort.
template <class IsBefore, class Take>
Result<Rest> take_sorted(const KvStore& store, const kv::RangeOperation& range, bool has_limit_first,
                         IsBefore is_before, Take take) {
  std::vector<KvItem> items;
  const auto keep_first = [&](std::size_t count) {
    // Sorting by value uses heap sort, which is safe with an inconsistent comparison. The comparison becomes
    // inconsistent if a value cannot be read, and sort() might then access memory outside the vector.
    if (range.sorted_by == SortedBy::value) {
      std::ranges::make_heap(items, is_before);
      std::ranges::sort_heap(items, is_before);
    } else {
      std::ranges::sort(items, is_before);
    }
    items.resize(std::min(items.size(), count));
  };
  const std::size_t limit = limit_of(range);
  Result<Rest> rest = take_in_key_order(store, range, SIZE_MAX, item_overhead, [&](const KvItem& item) {
    items.push_back(item);
    // Saves memory: once the list is more than twice as long as the limit, drops the items that cannot be in the
    // result. One extra item stays, so that `has_more` can be set below.
    if (range.limit > 0 && (std::ssize(items) - sorted_at_least) / 2 > range.limit) keep_first(limit + 1);
    return !has_limit_first || items.size() <= limit;
  });
  if (!rest) return rest;
  rest->has_more = items.size() > limit;
  keep_first(limit);
  std::ranges::for_each(items, take);
  return rest;
}

// Calls `take` for the items that the range selects, in the requested order. Items that compare equal stay in key
// order.
template <class Take>
Result<Rest> take_chosen(const KvStore& store, ValueReader& values, const kv::RangeOperation& range,
                         std::size_t overhead, Take take) {
  if (is_in_key_order(range)) return take_in_key_order(store, range, limit_of(range), overhead, take);
  // The result of the last comparison. After an error it keeps that error, and no more values are compared.
  Result<std::strong_ordering> order = std::strong_ordering::equal;
  const auto is_before = [&](const KvItem& a, const KvItem& b) {
    if (order) order = compare(a, b, range.sorted_by, values);
    return !order || std::is_eq(*order) ? a.key < b.key : std::is_lt(*order) != range.is_descending;
  };
  Result<Rest> rest = take_sorted(store, range, range.has_limit_first, is_before, take);
  return order ? std::move(rest) : fail(order);
}

std::size_t size_in(const kv::RangeOperation& range, const KvItem& item) {
  return size_of(item) - (range.without_values ? item.value_size() : 0);
}

// Reads the range, and copies its items into the result as long as `fits` returns true. Also counts the keys of the
// range, which takes a second search unless the range is a single key that was found.
template <class Fits>
Result<kv::RangeResult> read_while(const KvStore& store, ValueReader& values, const kv::RangeOperation& range,
                                   std::size_t overhead, Fits fits) {
  kv::RangeResult result{.revision = store.revision()};
  if (!range.only_count) {
    Result<Piece> value;  // the last value read; an error here ends the read
    const Result<Rest> rest = take_chosen(store, values, range, overhead, [&](const KvItem& item) {
      if (!value || !fits(item)) return false;
      if (!range.without_values) value = values.read(item, range.keys.end.empty());
      if (value) result.items.emplace_back(without_value(item)).value = value->bytes;
      return value.has_value();
    });
    if (!value) return fail(value);
    if (!rest) return fail(rest);
    result.has_more = rest->has_more;
    result.is_cut = rest->is_cut;
  }
  if (range.without_count) return result;
  const bool is_found = range.keys.end.empty() && !result.items.empty();
  const Result<std::int64_t> count = is_found ? 1 : store.count(range.keys, revision_of(store, range));
  if (!count) return fail(count);
  result.count = *count;
  return result;
}

}  // namespace

Result<kv::MvccKeyValue> stored_of(const KvItem& item, ValueReader& values) {
  const Result<Piece> value = values.read(item);
  if (!value) return fail(value);
  kv::MvccKeyValue stored = without_value(item);
  stored.value = value->bytes;
  return stored;
}

std::size_t size_of(const KvItem& item) { return item_overhead + item.key.size() + item.value_size(); }

Result<kv::RangeResult> read(const KvStore& store, ValueReader& values, const kv::RangeOperation& range,
                             std::size_t overhead) {
  return read_while(store, values, range, overhead, [](const KvItem&) { return true; });
}

Result<kv::RangeResult> read_within(const KvStore& store, ValueReader& values, const kv::RangeOperation& range,
                                    std::size_t bytes_max, std::size_t& bytes) {
  return read_while(store, values, range, item_overhead,
                    [&](const KvItem& item) { return (bytes += size_in(range, item)) <= bytes_max; });
}

Result<std::size_t> result_size(const KvStore& store, const kv::RangeOperation& range, std::size_t enough) {
  std::size_t bytes = 0;
  const auto add = [&](const KvItem& item) { return (bytes += size_in(range, item)) <= enough; };
  const auto is_larger = [&range](const KvItem& a, const KvItem& b) { return size_in(range, a) > size_in(range, b); };
  const Result<Rest> rest = range.limit <= 0 ? take_in_key_order(store, range, SIZE_MAX, item_overhead, add)
                                             : take_sorted(store, range, false, is_larger, add);
  if (!rest) return fail(rest);
  return bytes;
}

}  // namespace zraft::machines
