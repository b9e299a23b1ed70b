// SPDX-License-Identifier: Apache-2.0
//
// The changes of a store since its last compaction, in order. The log owns the replaced items, so dropping the oldest
// changes frees the old items of the keys. A copy for a snapshot costs one pointer per 256 changes. The changes of a
// copy stay valid, on any thread, until the copy is destroyed.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <utility>

#include "zraft/machines/store/cow_map.h"

namespace zraft::machines {

constexpr std::uint64_t change_bytes = 128;  // size counted for each change, besides the replaced key and value

class ChangeLog {
 public:
  // The space that changes occupy until a compaction: the items that they replaced, and the deletion records.
  struct Sizes {
    std::uint64_t database = 0;  // the size of these items and records in etcd's database
    std::uint64_t memory = 0;    // their size in memory, without large values

    friend Sizes operator+(Sizes a, Sizes b) { return {a.database + b.database, a.memory + b.memory}; }
    friend Sizes operator-(Sizes a, Sizes b) { return {a.database - b.database, a.memory - b.memory}; }
  };

  struct Change {
    std::uint64_t revision = 0;
    // The item that the change wrote, valid as long as this change. Its owner is a map, or the later change that has
    // the item as `before`.
    const CowMap::Item* now = nullptr;
    // The replaced item, which the log owns; null if the key is new, or after drop_replaced().
    const CowMap::Item* before = nullptr;

    [[nodiscard]] Sizes sizes() const {
      if (before == nullptr || before->is_deletion()) return {};
      return {before->database_bytes() + (now->is_deletion() ? now->database_bytes() : 0),
              change_bytes + before->key().size() + memory_of_value(before->value_size())};
    }
  };

  ChangeLog() = default;
  // The copy shares the chunks that hold the existing changes. Each of the two logs adds later changes to new chunks.
  ChangeLog(ChangeLog& other);
  // Selects a constructor that makes an empty log, which only keeps the replaced items of the log `of` alive. The new
  // log shares the chunks of `of` but never reads them, so `of` may go on appending to its last chunk.
  struct OnlyItems {
    const ChangeLog& of;
  };
  explicit ChangeLog(OnlyItems items);
  ChangeLog& operator=(const ChangeLog&) = delete;
  ~ChangeLog();

  void add(const Change& change);
  [[nodiscard]] std::size_t size() const { return size_; }
  // Requires: size() is not 0.
  [[nodiscard]] const Change& front() const { return chunks_.front()->changes[first_]; }
  void pop_front();
  // Drops the `before` items of the changes in the log's oldest revision, and calls `dropping` just before each drop.
  // Works in batches: a call skips the first `passed` changes, and handles at most `count` more. A call stops early at
  // a chunk that is shared with a copy of the log. Returns the `passed` for the next call, or nullopt if the revision
  // is done. Requires: size() is not 0.
  [[nodiscard]] std::optional<std::size_t> drop_replaced(std::size_t passed, std::size_t count,
                                                         const std::function<void(const CowMap::Item&)>& dropping);
  // Calls `visit` for each change from `revision` on, until `visit` returns false. Skips the first `passed` changes of
  // `revision`.
  template <class Visit>
  void visit_from(std::uint64_t revision, Visit visit, std::uint64_t passed) const;
  [[nodiscard]] std::size_t count_before(std::uint64_t revision) const;
  // Returns the sum of Change::sizes() from `revision` on. Scans only one chunk. Requires: pop_front() has removed none
  // of these changes.
  [[nodiscard]] Sizes sizes_from(std::uint64_t revision) const;
  // Returns an upper bound for the number of changes from `revision` on.
  [[nodiscard]] std::size_t count_from(std::uint64_t revision) const {
    return (chunks_.size() - chunk_of(revision)) * chunk_changes;
  }

 private:
  static constexpr std::uint32_t chunk_changes = 256;
  struct Chunk {
    std::atomic<std::uint32_t> holders = 1;
    std::uint32_t count = 0;
    Sizes sizes;  // the sum of Change::sizes() over this chunk and all earlier ones, including removed chunks
    Change changes[chunk_changes];
  };
  static void drop(Chunk* chunk);
  // Returns the index of the first chunk that has a change at or after `revision`.
  [[nodiscard]] std::size_t chunk_of(std::uint64_t revision) const;

  std::deque<Chunk*> chunks_;
  std::uint32_t first_ = 0;  // index of the oldest change in the first chunk
  std::size_t size_ = 0;
  bool is_shared_ = false;  // a copy shares the last chunk, so that chunk must not change
};

template <class Visit>
void ChangeLog::visit_from(std::uint64_t revision, Visit visit, std::uint64_t passed) const {
  for (std::size_t at = chunk_of(revision); at < chunks_.size(); ++at) {
    const Chunk& chunk = *chunks_[at];
    std::span changes(chunk.changes + (at == 0 ? first_ : 0), chunk.changes + chunk.count);
    const auto same = std::ranges::equal_range(changes, revision, {}, &Change::revision);
    const std::uint64_t skipped = std::min<std::uint64_t>(passed, same.size());
    passed -= skipped;
    for (const Change& change : changes.subspan(static_cast<std::size_t>(same.begin() - changes.begin()) + skipped)) {
      if (!visit(change)) return;
    }
  }
}

}  // namespace zraft::machines
