// SPDX-License-Identifier: Apache-2.0
//
// See change_log.h.
#include "zraft/machines/store/change_log.h"

#include <algorithm>

namespace zraft::machines {

ChangeLog::ChangeLog(ChangeLog& other)
    : chunks_(other.chunks_), first_(other.first_), size_(other.size_), is_shared_(true) {
  for (Chunk* chunk : chunks_) chunk->holders.fetch_add(1, std::memory_order_relaxed);
  other.is_shared_ = true;
}

ChangeLog::ChangeLog(OnlyItems items) : chunks_(items.of.chunks_) {
  for (Chunk* chunk : chunks_) chunk->holders.fetch_add(1, std::memory_order_relaxed);
}

ChangeLog::~ChangeLog() {
  for (Chunk* chunk : chunks_) drop(chunk);
}

void ChangeLog::drop(Chunk* chunk) {
  if (chunk->holders.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  for (std::uint32_t i = 0; i < chunk->count; ++i) {
    if (chunk->changes[i].before != nullptr) CowMap::Item::drop(chunk->changes[i].before);
  }
  delete chunk;
}

std::size_t ChangeLog::chunk_of(std::uint64_t revision) const {
  const auto is_earlier = [revision](const Chunk* chunk) {
    return chunk->changes[chunk->count - 1].revision < revision;
  };
  return static_cast<std::size_t>(std::ranges::partition_point(chunks_, is_earlier) - chunks_.begin());
}

std::size_t ChangeLog::count_before(std::uint64_t revision) const {
  const std::size_t last = chunk_of(revision);
  if (last == chunks_.size()) return size_;
  const std::span changes(chunks_[last]->changes, chunks_[last]->count);
  auto count =
      static_cast<std::size_t>(std::ranges::lower_bound(changes, revision, {}, &Change::revision) - changes.begin());
  for (std::size_t at = 0; at < last; ++at) count += chunks_[at]->count;
  return count - std::min<std::size_t>(count, first_);
}

ChangeLog::Sizes ChangeLog::sizes_from(std::uint64_t revision) const {
  const std::size_t first = chunk_of(revision);
  if (first == chunks_.size()) return {};
  const Chunk& chunk = *chunks_[first];
  Sizes sizes = chunks_.back()->sizes - chunk.sizes;
  for (std::uint32_t at = chunk.count; at > 0 && chunk.changes[at - 1].revision >= revision; --at) {
    sizes = sizes + chunk.changes[at - 1].sizes();
  }
  return sizes;
}

void ChangeLog::add(const Change& change) {
  const Sizes earlier = chunks_.empty() ? Sizes{} : chunks_.back()->sizes;
  if (is_shared_ || chunks_.empty() || chunks_.back()->count == chunk_changes) {
    chunks_.push_back(new Chunk);
    is_shared_ = false;
  }
  Chunk& last = *chunks_.back();
  last.changes[last.count++] = change;
  last.sizes = earlier + change.sizes();
  ++size_;
}

void ChangeLog::pop_front() {
  Chunk* chunk = chunks_.front();
  // Frees the replaced item now only if no copy of the log shares the chunk. Otherwise the item is freed later, with
  // the chunk. The acquire load ensures that a thread which has dropped its copy has also finished reading.
  if (chunk->holders.load(std::memory_order_acquire) == 1) {
    const CowMap::Item* before = std::exchange(chunk->changes[first_].before, nullptr);
    if (before != nullptr) CowMap::Item::drop(before);
  }
  --size_;
  if (++first_ < chunk->count) return;
  drop(chunk);
  chunks_.pop_front();
  first_ = 0;
  if (chunks_.empty()) is_shared_ = false;
}

// If one revision writes a key twice, the item that the second write replaced is not dropped. The first change still
// points to that item as its `now`.
std::optional<std::size_t> ChangeLog::drop_replaced(std::size_t passed, std::size_t count,
                                                    const std::function<void(const CowMap::Item&)>& dropping) {
  const std::uint64_t revision = front().revision;
  std::size_t skipped = first_ + passed;
  for (Chunk* chunk : chunks_) {
    const std::size_t begin = std::min<std::size_t>(skipped, chunk->count);
    skipped -= begin;
    for (Change& change : std::span(chunk->changes, chunk->count).subspan(begin)) {
      if (change.revision != revision) return std::nullopt;
      if (count-- == 0 || chunk->holders.load(std::memory_order_acquire) != 1) return passed;
      ++passed;
      if (change.before == nullptr || change.before->revision() == revision) continue;
      dropping(*change.before);
      CowMap::Item::drop(std::exchange(change.before, nullptr));
    }
  }
  return std::nullopt;
}

}  // namespace zraft::machines
