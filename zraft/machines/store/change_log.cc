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

std::uint64_t ChangeLog::database_bytes_from(std::uint64_t revision) const {
  const std::size_t first = chunk_of(revision);
  if (first == chunks_.size()) return 0;
  const Chunk& chunk = *chunks_[first];
  std::uint64_t bytes = chunks_.back()->database_bytes - chunk.database_bytes;
  for (std::uint32_t at = chunk.count; at > 0 && chunk.changes[at - 1].revision >= revision; --at) {
    bytes += chunk.changes[at - 1].database_bytes();
  }
  return bytes;
}

void ChangeLog::add(const Change& change) {
  const std::uint64_t earlier_bytes = chunks_.empty() ? 0 : chunks_.back()->database_bytes;
  if (is_shared_ || chunks_.empty() || chunks_.back()->count == chunk_changes) {
    chunks_.push_back(new Chunk);
    is_shared_ = false;
  }
  Chunk& last = *chunks_.back();
  last.changes[last.count++] = change;
  last.database_bytes = earlier_bytes + change.database_bytes();
  ++size_;
}

void ChangeLog::pop_front() {
  Chunk* chunk = chunks_.front();
  // Items that a copy still needs are freed with the chunk. Acquire: the thread that dropped the copy has finished.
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

}  // namespace zraft::machines
