// SPDX-License-Identifier: Apache-2.0
//
// The keys of the backend `memory` and, after begin_history(), also their earlier items. Each write makes a revision:
//
//   revision  write     find("a", revision)                               the items of "a", newest first
//   2         put a=x   x, create_revision 2, mod_revision 2, writes 1    x@2
//   3         put b=y   the same                                          x@2
//   4         put a=z   z, create_revision 2, mod_revision 4, writes 2    z@4 -> x@2
//   5         delete a  nothing                                           deleted@5 -> z@4 -> x@2
//   6         put a=w   w, create_revision 6, mod_revision 6, writes 1    w@6 -> deleted@5 -> z@4 -> x@2
//
// A read at revision 3 follows the chain from w@6 to the first item that is not newer, x@2. A watch from revision 4
// gets the changes 4, 5 and 6 from the log of changes (change_log.h), which also owns the old items. compact(4) frees
// x@2 and ends reads before revision 4; z@4 stays, because it is the value at that revision. Between 5 and 6, "a" is in
// a second map, of deleted keys. So a write costs about the same with and without a history.
//
// After a compaction, memory is freed in small steps while the next entries are applied. Invariant: revisions from
// compacted() on can be read, and no command, digest or snapshot depends on older revisions, or on how many of them are
// freed already. Only watches and held states (held_states.h) read older revisions, from first_unfreed() on. Since
// group version 11, the items that the compacted revision has replaced are treated like older revisions.
//
// A copy shares the keys and their history, and can be read on another thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "zraft/base/time.h"
#include "zraft/machines/store/change_log.h"
#include "zraft/machines/store/cow_map.h"
#include "zraft/machines/store/kv_store.h"

namespace zraft::machines {

class VersionedMap {
 public:
  using Item = CowMap::Item;
  // A sample of the history: the store had `revision` at `time`. The retention uses these samples to compact by age and
  // size.
  struct Moment {
    ClusterTime time;
    kv::Revision revision = 0;
    std::uint64_t bytes = 0;  // total size of all earlier changes
  };

  VersionedMap() = default;
  explicit VersionedMap(CowMap now)
      : now_(std::move(now)), has_had_large_values_(now_.quota_bytes().bytes != now_.quota_bytes().memory) {}
  VersionedMap(VersionedMap&&) = default;
  VersionedMap& operator=(VersionedMap&&) = default;
  [[nodiscard]] VersionedMap copy();
  // Returns a copy that serves only range reads: its moments() is empty, and its changes() is 0.
  [[nodiscard]] VersionedMap frozen();
  // Like frozen(), but the copy can read all revisions from first_unfreed() on.
  [[nodiscard]] VersionedMap frozen_with_unfreed();

  // Sets the revision of all changes until the next call.
  //
  // Set `counts_unfreed` before group version 10, to keep a flaw of older builds. With the flag, a put over a compacted
  // tombstone adds the key's size to Numbers::bytes only if this member has not freed the tombstone yet. Members can
  // then disagree on Numbers::bytes.
  void begin_change(std::uint64_t revision, bool counts_unfreed = false) {
    changing_ = revision;
    counts_unfreed_ = counts_unfreed;
  }
  void begin_history();  // does nothing if the map already has a history
  [[nodiscard]] bool has_history() const { return history_ != nullptr; }

  // put() and erase() return the previous owner of the key (0: no owner), or nullopt if the key did not exist. If
  // `buffer` is not null, it keeps `value` valid, and a large value is not copied.
  std::optional<std::uint64_t> put(BytesView key, BytesView value, std::uint64_t owner,
                                   std::shared_ptr<const void> buffer = {});
  std::optional<std::uint64_t> put(CowMap::NewItem item);  // sets `item.revision` to that of begin_change()
  std::optional<std::uint64_t> erase(BytesView key);
  [[nodiscard]] bool has_had_large_values() const { return has_had_large_values_; }

  [[nodiscard]] const CowMap& now() const { return now_; }
  // Returns the minimum size of an etcd database with the same keys and the history since compacted().
  [[nodiscard]] std::uint64_t database_bytes() const;
  // The memory of the history since compacted(), without large values. It is equal at all members.
  [[nodiscard]] std::uint64_t history_memory() const { return history_ == nullptr ? 0 : history_->sizes.memory; }
  // The memory that the history really takes at this member, including tombstones and compacted changes that are not
  // freed yet.
  [[nodiscard]] std::uint64_t held_memory() const { return history_ == nullptr ? 0 : history_->held_memory; }
  // Returns an upper bound for how much the map's total memory would grow if all keys were deleted. The deleted items
  // would stay in the history, and each would get a tombstone.
  [[nodiscard]] std::uint64_t deletion_memory() const;

  // --- revisions; a map without a history is always at revision 1 ---

  [[nodiscard]] kv::Revision revision() const;   // the revision of the last change; at least 1
  [[nodiscard]] kv::Revision compacted() const;  // the oldest readable revision; -1: never compacted
  // Returns the item of the key at `revision`, or null. Requires, here and below: the revision is readable.
  [[nodiscard]] const Item* find(BytesView key, kv::Revision revision) const;
  // Calls `visit` for the items of a range, in order, until it returns false.
  template <class Visit>
  void visit(Keys keys, kv::Revision revision, Visit visit) const;
  // Counts the keys that the range had at `revision`. The cost does not depend on the size of the range, only on how
  // many of its keys were created or deleted since then.
  [[nodiscard]] std::int64_t count(Keys keys, kv::Revision revision) const;
  // Calls `visit` for each change from the revision `from` on, until `visit` returns false. Skips the first `passed`
  // changes of the revision `from`.
  template <class Visit>
  void visit_changes(kv::Revision from, Visit visit, std::uint64_t passed = 0) const {
    if (history_ != nullptr) history_->log.visit_from(kv::number_of(std::max<kv::Revision>(from, 0)), visit, passed);
  }
  // The oldest revision whose changes are all still in memory. It is at most compacted(), and can differ between
  // members, because compacted changes are freed gradually.
  [[nodiscard]] kv::Revision first_unfreed() const { return history_ == nullptr ? -1 : history_->first_unfreed; }
  // The number of changes in memory, and how many of them are before compacted().
  [[nodiscard]] std::size_t changes() const { return history_ == nullptr ? 0 : history_->log.size(); }
  [[nodiscard]] std::size_t compacted_changes() const;
  // Makes `revision` the oldest readable revision, but frees nothing yet.
  // Requires: compacted() < revision <= revision().
  void compact(kv::Revision revision);
  // Jumps to a later revision, which becomes both the current and the oldest readable revision.
  void skip_to(kv::Revision revision);
  // Returns an upper bound for the number of extra items that a read of `keys` at an old revision must step over:
  // tombstones, and items written after that revision.
  [[nodiscard]] std::uint64_t detours(Keys keys, kv::Revision revision) const;
  // Frees at most `changes_max` compacted changes. Keeps the newest `spared_bytes` bytes of the history, and all
  // changes at or after the revision `kept`.
  void free_compacted(std::size_t changes_max, std::uint64_t spared_bytes = 0, kv::Revision kept = INT64_MAX);
  // The total size of the changes in memory, and the total size of the changes freed since the start or restore.
  [[nodiscard]] std::uint64_t unfreed_bytes() const { return history_ == nullptr ? 0 : history_->unfreed_bytes; }
  [[nodiscard]] std::uint64_t freed_bytes() const { return history_ == nullptr ? 0 : history_->freed_bytes; }
  // The part of freed_bytes() that was on the disk.
  [[nodiscard]] std::uint64_t freed_on_disk() const { return history_ == nullptr ? 0 : history_->freed_on_disk; }
  [[nodiscard]] bool can_free_compacted(std::uint64_t spared_bytes) const;
  // Frees the items that were overwritten or deleted at the compacted revision. Watches then get that revision's
  // changes without previous values, as in etcd. One call handles at most `changes_max` changes. Does nothing while
  // changes of earlier revisions are still in memory.
  void free_replaced(std::size_t changes_max);
  [[nodiscard]] bool can_free_replaced() const;
  // Returns the item that a watch reports as the previous value of the change, or null if there is none or it is freed.
  [[nodiscard]] const Item* previous_of(const ChangeLog::Change& change) const;

  // --- for snapshots (history_file.h) ---

  struct Numbers {
    kv::Revision revision = 1;
    kv::Revision compacted = -1;
    std::uint64_t bytes = 0;  // total size of all changes since the history began
  };
  [[nodiscard]] const Numbers& numbers() const { return history_->numbers; }
  [[nodiscard]] const std::deque<Moment>& moments() const { return history_->moments; }
  [[nodiscard]] std::deque<Moment>& moments() { return history_->moments; }
  // Visits all items of the state just before the compacted revision. The history starts from that state.
  template <class Visit>
  void visit_first_state(Visit visit) const {
    this->visit({{}, kv::no_end}, first_state(), visit);
  }
  // Like visit_first_state(), but omits the items that were overwritten or deleted at the compacted revision.
  template <class Visit>
  void visit_lasting_state(Visit visit) const {
    const kv::Revision first = first_state() + 1;
    this->visit({{}, kv::no_end}, first,
                [&](const Item& item) { return item.revision() == kv::number_of(first) || visit(item); });
  }
  // To restore a map, call add_first() for each item that visit_first_state() gave, then put() or erase() for each
  // change.
  void add_first(const CowMap::NewItem& item);
  // Restores a deletion at the compacted revision. Use it instead of erase() if the snapshot omits the deleted item, as
  // visit_lasting_state() does.
  void add_deletion(BytesView key);
  void set_numbers(const Numbers& numbers, std::deque<Moment> moments);

 private:
  static constexpr std::size_t keys_at_once = 16;  // number of keys that visit() passes to Item::each_at() at once

  struct History {
    CowMap deleted;  // the tombstones of the deleted keys that the history still has
    ChangeLog log;
    Numbers numbers;
    std::deque<Moment> moments;
    kv::Revision first_unfreed = -1;
    std::uint64_t unfreed_bytes = 0;  // total size of the changes in `log`
    std::uint64_t freed_bytes = 0;    // total size of the changes that were removed from `log`
    std::uint64_t freed_on_disk = 0;
    std::uint64_t held_memory = 0;
    // The total size of the changes after the compacted revision.
    ChangeLog::Sizes sizes = {};
    // The revision of the latest compaction for which free_replaced() has begun to free overwritten values.
    kv::Revision freeing_revision = -1;
    // The number of changes in `freeing_revision` that free_replaced() has processed. Nullopt when all are done.
    std::optional<std::size_t> freeing_progress = {};
  };

  void add_change(const Item* now, const Item* before);
  [[nodiscard]] kv::Revision first_state() const { return std::max<kv::Revision>(numbers().compacted, 1) - 1; }

  CowMap now_;
  std::unique_ptr<History> history_;
  std::uint64_t changing_ = 0;  // the revision that new changes get, as set by begin_change()
  bool counts_unfreed_ = false;
  bool has_had_large_values_ = false;
};

template <class Visit>
void VersionedMap::visit(Keys keys, kv::Revision revision, Visit visit) const {
  if (keys.is_one_key()) {
    if (const Item* item = find(keys.key, revision)) visit(*item);
    return;
  }
  const auto is_over = [&keys](const Item* item) { return item == nullptr || keys.ends_before(item->key()); };
  CowMap::Cursor now = now_.lower_bound(keys.key);
  if (history_ == nullptr || revision >= this->revision()) {
    for (; !is_over(now.item()); now.advance()) {
      if (!visit(*now.item())) return;
    }
    return;
  }
  CowMap::Cursor deleted = history_->deleted.lower_bound(keys.key);
  const auto take_next = [&]() {
    const Item* here = is_over(now.item()) ? nullptr : now.item();
    const Item* gone = is_over(deleted.item()) ? nullptr : deleted.item();
    const bool is_gone = gone != nullptr && (here == nullptr || gone->key() < here->key());
    if (is_gone || here != nullptr) (is_gone ? deleted : now).advance();
    return is_gone ? gone : here;
  };
  std::array<const Item*, keys_at_once> items{};
  for (std::ranges::generate(items, take_next); items.front() != nullptr; std::ranges::generate(items, take_next)) {
    Item::each_at(items, kv::number_of(revision));
    for (const Item* then : items) {
      if (then != nullptr && !visit(*then)) return;
    }
  }
}

}  // namespace zraft::machines
