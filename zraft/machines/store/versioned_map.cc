// SPDX-License-Identifier: Apache-2.0
//
// See versioned_map.h.
#include "zraft/machines/store/versioned_map.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace zraft::machines {
namespace {

std::uint64_t count_in(const CowMap& map, Keys keys) {
  const std::uint64_t before_end = keys.end == kv::no_end ? map.size() : map.count_before(keys.end);
  return before_end - std::min(before_end, map.count_before(keys.key));
}

std::uint64_t bytes_of(const ChangeLog::Change& change) {
  return change_bytes + (change.before == nullptr ? 0 : change.before->key().size() + change.before->value_size());
}

constexpr std::uint64_t old_item_bytes = 88;
constexpr std::uint64_t tombstone_bytes = 104;  // the memory of a tombstone with its slot in the tree, without the key

// Returns the memory that a replaced item takes. Counts at most `own_key_size_max` bytes of the key, because all items
// with the same long key share one copy of it. A tombstone counts the full size of its key.
std::uint64_t held_by(const CowMap::Item* old) {
  if (old == nullptr || old->is_deletion()) return 0;
  return old_item_bytes + std::min<std::uint64_t>(old->key().size(), CowMap::Item::own_key_size_max) +
         memory_of_value(old->value_size());
}

std::uint64_t held_by(const ChangeLog::Change& change) {
  return sizeof change + held_by(change.before) +
         (change.now->is_deletion() ? tombstone_bytes + change.now->key().size() : 0);
}

std::uint64_t bytes_on_disk(const CowMap::Item* item) {
  const LargeValue* large = item == nullptr ? nullptr : item->large();
  return large != nullptr && std::holds_alternative<ValuePlace>(large->find()) ? large->size() : 0;
}

}  // namespace

VersionedMap VersionedMap::copy() {
  VersionedMap copy(now_);
  copy.has_had_large_values_ = has_had_large_values_;
  if (history_ == nullptr) return copy;
  copy.history_.reset(new History{.deleted = history_->deleted,
                                  .log = ChangeLog(history_->log),
                                  .numbers = history_->numbers,
                                  .moments = history_->moments,
                                  .first_unfreed = history_->first_unfreed,
                                  .unfreed_bytes = history_->unfreed_bytes,
                                  .held_memory = history_->held_memory,
                                  .sizes = history_->sizes,
                                  .freeing_revision = history_->freeing_revision,
                                  .freeing_progress = history_->freeing_progress});
  return copy;
}

VersionedMap VersionedMap::frozen() {
  VersionedMap copy(now_);
  if (history_ == nullptr) return copy;
  copy.history_.reset(new History{.deleted = history_->deleted,
                                  .log = ChangeLog(ChangeLog::OnlyItems{history_->log}),
                                  .numbers = history_->numbers,
                                  .moments = {}});
  return copy;
}

VersionedMap VersionedMap::frozen_with_unfreed() {
  VersionedMap copy = frozen();
  if (history_ != nullptr) copy.history_->numbers.compacted = history_->first_unfreed;
  return copy;
}

void VersionedMap::begin_history() {
  if (history_ == nullptr) history_ = std::make_unique<History>();
}

std::uint64_t VersionedMap::deletion_memory() const {
  if (history_ == nullptr) return 0;
  const std::uint64_t keys = now_.size();
  const std::uint64_t overhead = keys * static_cast<std::uint64_t>(quota_bytes(0, 0, false));
  const std::uint64_t texts = static_cast<std::uint64_t>(now_.quota_bytes().memory) - overhead;
  return keys * (sizeof(ChangeLog::Change) + old_item_bytes + tombstone_bytes) - overhead +
         std::min(texts, keys * CowMap::Item::own_key_size_max);
}

// --- changes ---

std::optional<std::uint64_t> VersionedMap::put(BytesView key, BytesView value, std::uint64_t owner,
                                               std::shared_ptr<const void> buffer) {
  return put({.key = key, .value = value, .owner = owner, .buffer = std::move(buffer)});
}

std::optional<std::uint64_t> VersionedMap::put(CowMap::NewItem item) {
  item.revision = changing_;
  item.keeps_past = history_ != nullptr;
  const Item* below = item.keeps_past && history_->deleted.size() != 0 ? history_->deleted.find(item.key) : nullptr;
  const auto [now, before] = now_.exchange(item, below);
  has_had_large_values_ |= now->large() != nullptr;
  const std::optional<std::uint64_t> owner = before == nullptr ? std::nullopt : std::optional(before->owner());
  if (item.keeps_past) {
    add_change(now, below == nullptr ? before : history_->deleted.take(item.key));
  } else if (before != nullptr) {
    Item::drop(before);
  }
  return owner;
}

std::optional<std::uint64_t> VersionedMap::erase(BytesView key) {
  if (history_ == nullptr) return now_.erase(key);
  const Item* before = now_.take(key);
  if (before == nullptr) return std::nullopt;
  const Item* gone =
      history_->deleted.exchange({.key = key, .revision = changing_, .keeps_past = true, .is_deletion = true}, before)
          .now;
  add_change(gone, before);
  return before->owner();
}

void VersionedMap::add_change(const Item* now, const Item* before) {
  const ChangeLog::Change change{.revision = changing_, .now = now, .before = before};
  history_->log.add(change);
  history_->numbers.revision = kv::revision_of_number(changing_);
  // A change normally counts the key size of the item that it replaces, but not if that item is a compacted tombstone.
  // Another member may already have freed that tombstone, and all members must count the same bytes.
  const bool may_be_freed =
      before != nullptr && before->is_deletion() && kv::revision_of_number(before->revision()) < compacted();
  history_->numbers.bytes += may_be_freed && !counts_unfreed_ ? change_bytes : bytes_of(change);
  history_->unfreed_bytes += bytes_of(change);
  history_->held_memory += held_by(change);
  if (history_->numbers.revision > compacted()) history_->sizes = history_->sizes + change.sizes();
}

// The change at the compacted revision itself stays, because a watch may begin there.
void VersionedMap::compact(kv::Revision revision) {
  history_->numbers.compacted = revision;
  const std::uint64_t last_dropped = kv::number_of(std::max<kv::Revision>(revision, 0));
  history_->sizes = history_->log.sizes_from(last_dropped + 1);
}

void VersionedMap::skip_to(kv::Revision revision) {
  history_->numbers.revision = history_->first_unfreed = revision;
  compact(revision);
}

std::size_t VersionedMap::compacted_changes() const {
  return compacted() <= 0 ? 0 : history_->log.count_before(kv::number_of(compacted()));
}

bool VersionedMap::can_free_compacted(std::uint64_t spared_bytes) const {
  return changes() != 0 && history_->unfreed_bytes > spared_bytes &&
         kv::revision_of_number(history_->log.front().revision) < compacted();
}

void VersionedMap::free_compacted(std::size_t changes_max, std::uint64_t spared_bytes, kv::Revision kept) {
  for (; changes_max > 0 && can_free_compacted(spared_bytes); --changes_max) {
    const ChangeLog::Change change = history_->log.front();
    if (kv::revision_of_number(change.revision) >= kept) return;
    history_->freed_bytes += bytes_of(change);
    history_->freed_on_disk += bytes_on_disk(change.before);
    history_->unfreed_bytes -= bytes_of(change);
    history_->held_memory -= held_by(change);
    history_->first_unfreed = std::max(history_->first_unfreed, kv::revision_of_number(change.revision) + 1);
    if (change.now->is_deletion() && history_->deleted.find(change.now->key()) == change.now) {
      Item::drop(history_->deleted.take(change.now->key()));
    }
    history_->log.pop_front();
  }
}

bool VersionedMap::can_free_replaced() const {
  return changes() != 0 && kv::revision_of_number(history_->log.front().revision) == compacted() &&
         (history_->freeing_revision != compacted() || history_->freeing_progress);
}

void VersionedMap::free_replaced(std::size_t changes_max) {
  if (!can_free_replaced()) return;
  if (std::exchange(history_->freeing_revision, compacted()) != compacted()) history_->freeing_progress = 0;
  history_->first_unfreed = compacted();
  history_->freeing_progress =
      history_->log.drop_replaced(history_->freeing_progress.value_or(0), changes_max, [this](const Item& item) {
        history_->freed_bytes += item.key().size() + item.value_size();
        history_->freed_on_disk += bytes_on_disk(&item);
        history_->unfreed_bytes -= item.key().size() + item.value_size();
        history_->held_memory -= held_by(&item);
      });
}

// Returns the key's item from before the change's revision. That is not always `change.before`, because one revision
// may write a key twice. A put that creates the key has no previous item, even after a deletion in the same revision.
const CowMap::Item* VersionedMap::previous_of(const ChangeLog::Change& change) const {
  const bool is_creation = change.now->create_revision() == change.revision;
  if (is_creation || kv::revision_of_number(change.revision) <= history_->freeing_revision) return nullptr;
  return Item::at(change.before, change.revision - 1);
}

void VersionedMap::add_first(const CowMap::NewItem& item) {
  const auto [now, before] = now_.exchange(item);
  has_had_large_values_ |= now->large() != nullptr;
  if (before != nullptr) Item::drop(before);
}

void VersionedMap::add_deletion(BytesView key) {
  const auto [now, before] =
      history_->deleted.exchange({.key = key, .revision = changing_, .keeps_past = true, .is_deletion = true});
  add_change(now, before);
}

void VersionedMap::set_numbers(const Numbers& numbers, std::deque<Moment> moments) {
  history_->numbers = numbers;
  history_->first_unfreed = numbers.compacted;
  history_->moments = std::move(moments);
  compact(numbers.compacted);
}

// --- reading ---

kv::Revision VersionedMap::revision() const { return history_ == nullptr ? 1 : history_->numbers.revision; }
kv::Revision VersionedMap::compacted() const { return history_ == nullptr ? -1 : history_->numbers.compacted; }

const CowMap::Item* VersionedMap::find(BytesView key, kv::Revision revision) const {
  const Item* item = now_.find(key);
  if (history_ == nullptr || revision >= this->revision()) return item;
  if (item == nullptr) item = history_->deleted.find(key);
  return Item::at(item, kv::number_of(revision));
}

std::uint64_t VersionedMap::database_bytes() const {
  return now_.database_bytes() + (history_ == nullptr ? 0 : history_->sizes.database);
}

// Counts the current keys, minus those created after the revision, plus those deleted after it.
std::int64_t VersionedMap::count(Keys keys, kv::Revision revision) const {
  if (keys.is_one_key()) return find(keys.key, revision) == nullptr ? 0 : 1;
  auto count = static_cast<std::int64_t>(count_in(now_, keys));
  if (history_ == nullptr || revision >= this->revision()) return count;
  const std::uint64_t then = kv::number_of(revision);
  now_.visit_entered_after(then, keys, [&](const Item& item) { count -= Item::at(&item, then) ? 0 : 1; });
  history_->deleted.visit_entered_after(then, keys, [&](const Item& item) { count += Item::at(&item, then) ? 1 : 0; });
  return count;
}

std::uint64_t VersionedMap::detours(Keys keys, kv::Revision revision) const {
  if (history_ == nullptr || keys.is_one_key() || revision >= this->revision()) return 0;
  const std::uint64_t changed = history_->log.count_from(kv::number_of(revision));
  return count_in(history_->deleted, keys) + std::min(count_in(now_, keys), changed);
}

}  // namespace zraft::machines
