// SPDX-License-Identifier: Apache-2.0
//
// See value_cache.h.
#include "zraft/machines/store/value_cache.h"

#include <utility>

namespace zraft::machines {
namespace {

constexpr std::size_t cache_entry_bytes = 160;  // memory of an entry, besides its value
constexpr std::size_t cached_values_min = 4;    // one value may take at most a quarter of the cache

}  // namespace

std::uint64_t ValueCache::new_number() {
  const std::scoped_lock lock(mutex_);
  return ++numbers_;
}

std::optional<Piece> ValueCache::find(std::uint64_t slot, Key key) {
  const std::scoped_lock lock(mutex_);
  const auto found = entries_.find(slot);
  if (found == entries_.end() || found->second.key != key) return std::nullopt;
  found->second.was_used = true;
  return found->second.value;
}

void ValueCache::add(std::uint64_t slot, Key key, BytesView value) {
  if (value.size() + cache_entry_bytes > bytes_max_.size() / cached_values_min) return;
  Piece copy = piece_of(Bytes(value));
  const std::scoped_lock lock(mutex_);
  const auto [entry, is_new] = entries_.try_emplace(slot);
  if (is_new) order_.push_back(slot);
  bytes_ += value.size() + (is_new ? cache_entry_bytes : 0) - entry->second.value.bytes.size();
  entry->second = {key, std::move(copy), !is_new};
  evict_to_fit();
}

void ValueCache::shrink() {
  const std::scoped_lock lock(mutex_);
  evict_to_fit();
}

void ValueCache::evict_to_fit() {
  for (const std::size_t size = bytes_max_.size(); bytes_ > size; order_.pop_front()) {
    const auto oldest = entries_.find(order_.front());
    if (std::exchange(oldest->second.was_used, false)) {
      order_.push_back(oldest->first);
      continue;
    }
    bytes_ -= oldest->second.value.bytes.size() + cache_entry_bytes;
    entries_.erase(oldest);
  }
  charge_.set_roughly(bytes_);
}

}  // namespace zraft::machines
