// SPDX-License-Identifier: Apache-2.0
//
// A union of key ranges. Adding or looking up a range takes logarithmic time, because a transaction may have very many
// ranges.
#pragma once

#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include "zraft/kv/key_range.h"

namespace zraft::etcd {

class KeySet {
 public:
  void add(const kv::KeyRange& keys) {
    if (keys.end != kv::no_end) return add(keys.key, keys.end.empty() ? keys.key + '\0' : keys.end);
    if (!all_from_ || keys.key < *all_from_) all_from_ = keys.key;
  }
  void add(const KeySet& other) {
    for (const auto& [first, end] : other.ranges_) add(first, end);
    if (other.all_from_) add(kv::KeyRange{.key = *other.all_from_, .end = Bytes(kv::no_end)});
  }

  [[nodiscard]] bool contains(BytesView key) const {
    const auto next = ranges_.upper_bound(key);
    return (next != ranges_.begin() && key < std::prev(next)->second) || (all_from_ && *all_from_ <= key);
  }
  [[nodiscard]] bool overlaps(const kv::KeyRange& keys) const {
    const auto next = ranges_.upper_bound(keys.key);
    return contains(keys.key) || (next != ranges_.end() && keys.contains(next->first)) ||
           (all_from_ && keys.contains(*all_from_));
  }

 private:
  void add(Bytes first, Bytes end) {
    if (end <= first) return;
    auto next = ranges_.upper_bound(first);
    if (next != ranges_.begin() && first <= std::prev(next)->second) first = (--next)->first;
    for (; next != ranges_.end() && next->first <= end; next = ranges_.erase(next)) {
      if (end < next->second) end = next->second;
    }
    ranges_.emplace(std::move(first), std::move(end));
  }

  std::map<Bytes, Bytes, std::less<>> ranges_;  // disjoint ranges: maps each first key to its exclusive end
  std::optional<Bytes> all_from_;
};

}  // namespace zraft::etcd
