// SPDX-License-Identifier: Apache-2.0
//
// See ranges.h. Items are chosen and sorted as pointers, and only those of the result are copied.
#include "zraft/machines/ranges.h"

#include <algorithm>
#include <compare>
#include <cstdint>
#include <utility>
#include <vector>

namespace zraft::machines {
namespace {

using SortedBy = kv::RangeOperation::SortedBy;

constexpr std::ptrdiff_t sorted_at_least = 100;  // items at a time

struct Chosen {
  std::vector<const CowMap::Item*> items;
  bool has_more = false;  // than the limit
  bool is_cut = false;    // at the end of a page
};

kv::Revision revision_of(const VersionedMap& values, const kv::RangeOperation& range) {
  return range.revision <= 0 ? values.revision() : range.revision;
}

bool is_wanted(const kv::RangeOperation& range, const CowMap::Item& item) {
  const auto changed = kv::revision_of_version(item.version());
  const auto created = kv::revision_of_version(item.created());
  return (range.changed_max == 0 || changed <= range.changed_max) &&
         (range.changed_min == 0 || changed >= range.changed_min) &&
         (range.created_max == 0 || created <= range.created_max) &&
         (range.created_min == 0 || created >= range.created_min);
}

std::strong_ordering compare(const CowMap::Item& a, const CowMap::Item& b, SortedBy by) {
  switch (by) {
    case SortedBy::key: return a.key() <=> b.key();
    case SortedBy::writes: return a.writes() <=> b.writes();
    case SortedBy::created: return a.created() <=> b.created();
    case SortedBy::changed: return a.version() <=> b.version();
    case SortedBy::value: return a.value() <=> b.value();
  }
  return std::strong_ordering::equal;
}

// Keeps the first `count` items of an order.
template <class IsBefore>
void keep_first(std::vector<const CowMap::Item*>& items, std::size_t count, IsBefore is_before) {
  std::ranges::sort(items, [&is_before](const CowMap::Item* a, const CowMap::Item* b) { return is_before(*a, *b); });
  items.resize(std::min(items.size(), count));
}

// `is_before` is ignored if `is_in_order`, the order of the keys. `has_limit_first`: see RangeOperation.
template <class IsBefore>
Chosen choose(const VersionedMap& values, const kv::RangeOperation& range, bool is_in_order, bool has_limit_first,
              IsBefore is_before) {
  Chosen chosen;
  auto& items = chosen.items;
  const bool has_limit = range.limit > 0;
  const std::size_t limit = has_limit ? static_cast<std::size_t>(range.limit) : SIZE_MAX;
  std::size_t bytes = 0;
  values.visit(range.keys, revision_of(values, range), [&](const CowMap::Item& item) {
    if (!is_wanted(range, item)) return true;
    if (is_in_order && items.size() == limit) {
      chosen.has_more = true;
      return false;
    }
    bytes += size_of(item);
    if (range.page_bytes != 0 && bytes > range.page_bytes && !items.empty()) {
      chosen.is_cut = true;
      return false;
    }
    items.push_back(&item);
    // Of many keys, few may be wanted. One more than the limit shows that there are more.
    if (has_limit && (std::ssize(items) - sorted_at_least) / 2 > range.limit) keep_first(items, limit + 1, is_before);
    return !has_limit_first || items.size() <= limit;
  });
  if (is_in_order) return chosen;
  chosen.has_more = items.size() > limit;
  keep_first(items, limit, is_before);
  return chosen;
}

// Equal items stay in the order of their keys.
Chosen choose(const VersionedMap& values, const kv::RangeOperation& range) {
  const bool is_in_order = range.sorted_by == SortedBy::key && !range.is_descending;
  const auto is_before = [&range](const CowMap::Item& a, const CowMap::Item& b) {
    const std::strong_ordering order = compare(a, b, range.sorted_by);
    return std::is_eq(order) ? a.key() < b.key() : std::is_lt(order) != range.is_descending;
  };
  return choose(values, range, is_in_order, range.has_limit_first, is_before);
}

}  // namespace

kv::Stored stored_of(const CowMap::Item& item, bool without_value) {
  return {.key = Bytes(item.key()),
          .value = without_value ? Bytes() : Bytes(item.value()),
          .created = kv::revision_of_version(item.created()),
          .changed = kv::revision_of_version(item.version()),
          .writes = static_cast<std::int64_t>(item.writes()),
          .owner = item.owner()};
}

std::size_t size_of(const CowMap::Item& item) { return item_overhead + item.key().size() + item.value().size(); }

kv::RangeResult read(const VersionedMap& values, const kv::RangeOperation& range) {
  kv::RangeResult result{.revision = values.revision()};
  if (!range.without_count) result.count = values.count(range.keys, revision_of(values, range));
  if (range.only_count) return result;
  const Chosen chosen = choose(values, range);
  result.has_more = chosen.has_more;
  result.is_cut = chosen.is_cut;
  result.items.reserve(chosen.items.size());
  for (const CowMap::Item* item : chosen.items) result.items.push_back(stored_of(*item, range.without_values));
  return result;
}

std::size_t result_size(const VersionedMap& values, const kv::RangeOperation& range, bool may_change,
                        std::size_t enough) {
  const auto size = [&range](const CowMap::Item& item) {
    return size_of(item) - (range.without_values ? item.value().size() : 0);
  };
  std::size_t bytes = 0;
  if (range.limit <= 0) {
    values.visit(range.keys, revision_of(values, range), [&](const CowMap::Item& item) {
      if (is_wanted(range, item)) bytes += size(item);
      return bytes <= enough;
    });
    return bytes;
  }
  const auto is_larger = [&size](const CowMap::Item& a, const CowMap::Item& b) { return size(a) > size(b); };
  const Chosen chosen = may_change ? choose(values, range, false, false, is_larger) : choose(values, range);
  for (const CowMap::Item* item : chosen.items) bytes += size(*item);
  return bytes;
}

}  // namespace zraft::machines
