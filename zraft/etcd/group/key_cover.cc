// SPDX-License-Identifier: Apache-2.0
//
// See key_cover.h. Long keys are widened to a prefix, so a query with all ranges stays small.
#include "zraft/etcd/group/key_cover.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>

namespace zraft::etcd {
namespace {

constexpr std::size_t bound_bytes_max = 256;

bool ends_before(const kv::KeyRange& range, BytesView key) { return range.end != kv::no_end && range.end < key; }

// Returns a range that contains `keys`, has an explicit end, and whose bounds have at most `bound_bytes_max` bytes.
kv::KeyRange widened(const kv::KeyRange& keys) {
  const Bytes end = keys.end.empty() ? keys.key + '\0' : keys.end;
  const bool is_short = end.size() <= bound_bytes_max;
  return {.key = keys.key.substr(0, bound_bytes_max),
          .end = is_short ? end : kv::KeyRange::of_prefix(BytesView(end).substr(0, bound_bytes_max)).end};
}

}  // namespace

std::size_t KeyCover::bytes_for(const kv::KeyRange& keys) {
  return 2 * (sizeof(std::uint32_t) + std::min(std::max(keys.key.size() + 1, keys.end.size()), bound_bytes_max));
}

bool KeyCover::add(const kv::KeyRange& keys) {
  kv::KeyRange joined = widened(keys);
  if (!joined.contains(joined.key)) return false;  // the range is empty
  // The ranges that overlap or touch the new one.
  const auto first =
      std::ranges::partition_point(ranges_, [&](const auto& one) { return ends_before(one, joined.key); });
  const auto last =
      std::partition_point(first, ranges_.end(), [&](const auto& one) { return !ends_before(joined, one.key); });
  if (first != last) {
    const Bytes& end = std::prev(last)->end;
    joined.key = std::min(joined.key, first->key);
    if (end == kv::no_end || ends_before(joined, end)) joined.end = end;
    if (joined == *first) return false;
  }
  ranges_.insert(ranges_.erase(first, last), std::move(joined));
  if (ranges_.size() > ranges_max_) join_closest();
  return true;
}

// Joins the ranges around the gap whose bounds have the longest common prefix. That gap probably has the fewest keys.
void KeyCover::join_closest() {
  auto closest = ranges_.begin();
  std::ptrdiff_t longest = -1;
  for (auto one = ranges_.begin(); std::next(one) != ranges_.end(); ++one) {
    const std::ptrdiff_t common = std::ranges::mismatch(one->end, std::next(one)->key).in1 - one->end.begin();
    if (common <= longest) continue;
    longest = common;
    closest = one;
  }
  closest->end = std::move(std::next(closest)->end);
  ranges_.erase(std::next(closest));
}

}  // namespace zraft::etcd
