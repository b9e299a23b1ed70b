// SPDX-License-Identifier: Apache-2.0
//
// See versioned_map.h.
#include "zraft/machines/versioned_map.h"

#include <algorithm>
#include <utility>

#include "zraft/base/digest.h"
#include "zraft/raft/record.h"

namespace zraft::machines {
namespace {

constexpr std::uint64_t change_bytes = 128;  // of a change, besides the key and value that it replaced
constexpr std::size_t freed_by_entry = 512;
constexpr Duration moment_interval = Duration::seconds(1);
constexpr std::uint64_t moment_bytes = history_bytes_max / 64;

}  // namespace

VersionedMap VersionedMap::copy() {
  VersionedMap copy(now_);
  copy.entry_ = entry_;
  if (history_ == nullptr) return copy;
  copy.history_.reset(new History{.deleted = history_->deleted,
                                  .log = ChangeLog(history_->log),
                                  .leases = history_->leases,
                                  .numbers = history_->numbers,
                                  .moments = history_->moments});
  return copy;
}

// Keys that exist already have no known past. So their revisions before this entry cannot be read, unless there are no
// keys.
void VersionedMap::begin_history() {
  if (history_ != nullptr) return;
  history_ = std::make_unique<History>();
  if (now_.size() == 0) return;
  history_->numbers.revision = history_->numbers.compacted = kv::revision_of_version(entry_);
}

void VersionedMap::forget(ClusterTime time) {
  if (history_ == nullptr) return;
  std::deque<Moment>& moments = history_->moments;
  const Numbers& numbers = history_->numbers;
  const bool is_new = moments.empty() || moments.back().revision != numbers.revision;
  const bool is_due = moments.empty() || time.ns - moments.back().time.ns >= moment_interval.ns ||
                      numbers.bytes - moments.back().bytes >= moment_bytes;
  if (is_new && is_due) moments.push_back({.time = time, .revision = numbers.revision, .bytes = numbers.bytes});
  while (!moments.empty() && (time.ns - moments.front().time.ns >= history_age.ns ||
                              numbers.bytes - moments.front().bytes > history_bytes_max)) {
    if (moments.front().revision > numbers.compacted) compact(moments.front().revision);
    moments.pop_front();
  }
  free_compacted(freed_by_entry);
}

// --- changes ---

std::optional<std::uint64_t> VersionedMap::put(BytesView key, BytesView value, std::uint64_t owner,
                                               std::shared_ptr<const void> buffer) {
  if (history_ == nullptr) return now_.put(key, entry_, value, owner, std::move(buffer));
  CowMap& deleted = history_->deleted;
  const Item* below = deleted.size() == 0 ? nullptr : deleted.find(key);
  const auto [now, before] = now_.exchange(
      {.key = key, .version = entry_, .value = value, .owner = owner, .keeps_past = true, .buffer = std::move(buffer)},
      below);
  add_change(now, below == nullptr ? before : deleted.take(key));
  if (before == nullptr) return std::nullopt;
  return before->owner();
}

std::optional<std::uint64_t> VersionedMap::erase(BytesView key) {
  if (history_ == nullptr) return now_.erase(key);
  const Item* before = now_.take(key);
  if (before == nullptr) return std::nullopt;
  const Item* gone =
      history_->deleted.exchange({.key = key, .version = entry_, .keeps_past = true, .is_deletion = true}, before).now;
  add_change(gone, before);
  return before->owner();
}

void VersionedMap::add_change(const Item* now, const Item* before) {
  history_->log.add({.version = entry_, .now = now, .before = before});
  history_->numbers.revision = kv::revision_of_version(entry_);
  history_->numbers.bytes += change_bytes + (before == nullptr ? 0 : before->key().size() + before->value().size());
}

// The change at the compacted revision itself stays, because a watch may begin there.
void VersionedMap::compact(kv::Revision revision) { history_->numbers.compacted = revision; }

// A restore skips more indexes than a history can span.
void VersionedMap::compact_if_restored() {
  if (history_ == nullptr) return;
  Numbers& numbers = history_->numbers;
  const auto oldest = kv::version_of(std::max<kv::Revision>(numbers.compacted, 0));
  if (entry_ < oldest + raft::indexes_skipped_min) return;
  numbers.revision = numbers.compacted = kv::revision_of_version(entry_);
}

void VersionedMap::free_compacted(std::size_t changes_max) {
  if (history_ == nullptr) return;
  ChangeLog& log = history_->log;
  for (; changes_max > 0 && log.size() > 0; --changes_max) {
    const ChangeLog::Change change = log.front();
    if (kv::revision_of_version(change.version) >= history_->numbers.compacted) return;
    if (change.now->is_deletion() && history_->deleted.find(change.now->key()) == change.now) {
      Item::drop(history_->deleted.take(change.now->key()));
    }
    log.pop_front();
  }
}

void VersionedMap::set_numbers(const Numbers& numbers, std::deque<Moment> moments) {
  history_->numbers = numbers;
  history_->moments = std::move(moments);
}

// --- reading ---

kv::Revision VersionedMap::revision() const { return history_ == nullptr ? 1 : history_->numbers.revision; }
kv::Revision VersionedMap::compacted() const { return history_ == nullptr ? -1 : history_->numbers.compacted; }

std::uint64_t VersionedMap::digest() const {
  if (history_ == nullptr) return now_.digest();
  const Numbers& numbers = history_->numbers;
  return mix(mix(mix(now_.digest(), kv::version_of(numbers.revision)), kv::version_of(numbers.compacted)),
             history_->leases.digest());
}

const CowMap::Item* VersionedMap::find(BytesView key, kv::Revision revision) const {
  const Item* item = now_.find(key);
  if (history_ == nullptr || revision >= this->revision()) return item;
  if (item == nullptr) item = history_->deleted.find(key);
  return Item::at(item, kv::version_of(revision));
}

std::int64_t VersionedMap::count(const kv::KeyRange& keys, kv::Revision revision) const {
  std::int64_t count = 0;
  if (keys.end.empty()) return find(keys.key, revision) == nullptr ? 0 : 1;
  if (history_ != nullptr && revision < this->revision()) {
    visit(keys, revision, [&count](const Item&) { return ++count > 0; });
    return count;
  }
  if (keys.end == kv::no_end && keys.key <= kv::no_end) return static_cast<std::int64_t>(now_.size());
  CowMap::Cursor cursor = now_.lower_bound(keys.key);
  while (cursor.item() != nullptr) {
    const std::uint64_t passed = keys.end == kv::no_end ? cursor.pass({}) : cursor.pass_before(keys.end);
    if (passed == 0) break;
    count += static_cast<std::int64_t>(passed);
  }
  return count;
}

}  // namespace zraft::machines
