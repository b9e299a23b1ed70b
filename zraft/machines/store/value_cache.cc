// SPDX-License-Identifier: Apache-2.0
//
// See value_cache.h.
#include "zraft/machines/store/value_cache.h"

#include <utility>

#include "zraft/base/digest.h"

namespace zraft::machines {
namespace {

constexpr std::size_t cache_entry_bytes = 160;  // besides the value
constexpr std::size_t cached_values_min = 4;    // one value may take this part of the cache at most
constexpr std::size_t offers_remembered = std::size_t{1} << 16;

}  // namespace

std::size_t ValueCache::Hash::operator()(const Key& key) const { return mix(mix(0, key.file), key.offset); }

std::uint64_t ValueCache::number_file() {
  const std::scoped_lock lock(mutex_);
  return ++files_;
}

std::optional<Piece> ValueCache::find(Key key) {
  const std::scoped_lock lock(mutex_);
  const auto found = entries_.find(key);
  if (found == entries_.end()) return std::nullopt;
  found->second.was_used = true;
  return found->second.value;
}

void ValueCache::offer(Key key, BytesView value) {
  if (value.size() + cache_entry_bytes > bytes_max_ / cached_values_min) return;
  const std::uint64_t hash = Hash()(key);
  const auto tag = static_cast<std::uint16_t>(hash >> 48 | 1U);
  const std::scoped_lock lock(mutex_);
  offered_.resize(offers_remembered);
  if (std::exchange(offered_[hash % offers_remembered], tag) != tag || entries_.contains(key)) return;
  bytes_ += value.size() + cache_entry_bytes;
  make_room();
  entries_.emplace(key, Entry{piece_of(Bytes(value))});
  order_.push_back(key);
}

void ValueCache::make_room() {
  for (; bytes_ > bytes_max_; order_.pop_front()) {
    const auto oldest = entries_.find(order_.front());
    if (std::exchange(oldest->second.was_used, false)) {
      order_.push_back(oldest->first);
      continue;
    }
    bytes_ -= oldest->second.value.bytes.size() + cache_entry_bytes;
    entries_.erase(oldest);
  }
}

}  // namespace zraft::machines
