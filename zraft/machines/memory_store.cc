// SPDX-License-Identifier: Apache-2.0
//
// See memory_store.h. Nothing here can fail.
#include "zraft/machines/memory_store.h"

#include <utility>

namespace zraft::machines {

void MemoryStore::begin_entry(const node::LogEntry& entry) {
  entry_ = entry;
  if (entry.begins_term) term_began_ = entry.time;
  values_.begin_entry(entry.index.value);
  if (entry.version >= kv::version_of_restores) values_.compact_if_restored();
}

void MemoryStore::begin_history() {
  if (values_.has_history()) return;
  values_.begin_history();
  if (entry_.version >= kv::version_of_restores) values_.compact_if_restored();
}

Result<std::optional<kv::Found>> MemoryStore::get(BytesView key) const {
  const CowMap::Item* item = values_.now().find(key);
  if (item == nullptr) return std::nullopt;
  return kv::Found{.version = item->version(), .value = Bytes(item->value()), .owner = item->owner()};
}

Result<bool> MemoryStore::put(const KvItem& item) {
  const auto owner_before = values_.put(item.key, item.value, item.owner, item.buffer);
  if (owner_before.value_or(0) != item.owner) {
    lose(owner_before.value_or(0), item.key);
    gain(item.owner, item.key);
  }
  return owner_before.has_value();
}

Result<bool> MemoryStore::erase(BytesView key) {
  const auto owner_before = values_.erase(key);
  lose(owner_before.value_or(0), key);
  return owner_before.has_value();
}

void MemoryStore::gain(std::uint64_t owner, BytesView key) {
  if (owner != 0) owned_[owner].emplace(key);
}

void MemoryStore::lose(std::uint64_t owner, BytesView key) {
  if (owner == 0) return;
  const auto keys = owned_.find(owner);
  keys->second.erase(keys->second.find(key));
  if (keys->second.empty()) owned_.erase(keys);
}

Result<std::vector<Bytes>> MemoryStore::owned_by(std::uint64_t owner) const {
  const auto keys = owned_.find(owner);
  if (keys == owned_.end()) return std::vector<Bytes>();
  return std::vector<Bytes>(keys->second.begin(), keys->second.end());
}

void MemoryStore::replace(VersionedMap values) {
  values_ = std::move(values);
  owned_.clear();
  for (auto cursor = values_.now().begin(); const CowMap::Item* item = cursor.item(); cursor.advance()) {
    gain(item->owner(), item->key());
  }
}

Result<> MemoryStore::walk(BytesView prefix, BytesView start_after,
                           const std::function<bool(const KvItem&)>& visit) const {
  const bool from_first = start_after < prefix || start_after.empty();
  auto cursor = from_first ? values_.now().lower_bound(prefix) : values_.now().upper_bound(start_after);
  for (; const CowMap::Item* item = cursor.item(); cursor.advance()) {
    if (!item->key().starts_with(prefix)) break;
    const bool goes_on =
        visit({.version = item->version(), .key = item->key(), .value = item->value(), .owner = item->owner()});
    if (!goes_on) break;
  }
  return {};
}

Result<std::uint64_t> MemoryStore::count(BytesView prefix) const { return values_.now().count(prefix); }

}  // namespace zraft::machines
