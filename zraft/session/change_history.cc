// SPDX-License-Identifier: Apache-2.0
//
// See change_history.h.
#include "zraft/session/change_history.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "zraft/base/codec.h"

namespace zraft::session {
namespace {

// The bytes counted for each entry and for each change, in addition to keys and events. These sizes are the memory
// needed to report them to a watch. Inside the history they may take less.
constexpr std::size_t entry_overhead = 48;
constexpr std::size_t change_overhead = 64;
// The largest counted_size() of an entry whose changes are copied into a block shared with other entries.
constexpr std::size_t packed_max = std::size_t{1} << 10;
constexpr std::size_t block_max = std::size_t{8} << 10;
// A full history has at least this many blocks. This keeps blocks small, because a whole block is dropped at a time.
constexpr std::size_t blocks_min = 32;

}  // namespace

std::size_t counted_size(const node::Change& change) {
  return change_overhead + change.key.size() + change.event.size();
}

std::size_t counted_size(const std::vector<node::Change>& changes) {
  std::size_t bytes = entry_overhead;
  for (const node::Change& change : changes) bytes += counted_size(change);
  return bytes;
}

std::size_t ChangeHistory::add(const Changed& entry) {
  const std::size_t size = counted_size(*entry.changes);
  if (size <= packed_max) {
    pack(entry.index, *entry.changes, size);
  } else {
    blocks_.push_back({.packed = {}, .large = entry.changes, .last = entry.index, .counted = size});
  }
  count(size);
  return size;
}

std::size_t ChangeHistory::add(raft::Index index, std::vector<node::Change> changes) {
  const std::size_t size = counted_size(changes);
  if (size > packed_max) return add({index, std::make_shared<const std::vector<node::Change>>(std::move(changes))});
  pack(index, changes, size);
  count(size);
  return size;
}

// Adds `size` to the size of the history, and drops the oldest blocks while the history is over its limit.
void ChangeHistory::count(std::size_t size) {
  for (counted_ += size; counted_ > bytes_max_; blocks_.pop_front()) {
    known_from_ = blocks_.front().last;
    counted_ -= blocks_.front().counted;
  }
}

// Appends the changes of a small entry to the last block, or to a new block. A new block reserves its full size only if
// the previous block has filled up. This saves memory on a node that has many groups with few changes.
void ChangeHistory::pack(raft::Index index, const std::vector<node::Change>& changes, std::size_t size) {
  const std::size_t block_size = std::min(block_max, bytes_max_ / blocks_min);
  if (blocks_.empty() || blocks_.back().large != nullptr) {
    blocks_.push_back({});
  } else if (blocks_.back().counted + size > block_size) {
    blocks_.push_back({});
    blocks_.back().packed.reserve(block_size);
  }
  Block& block = blocks_.back();
  Encoder to(block.packed);
  to.u64(index.value);
  to.u32(static_cast<std::uint32_t>(changes.size()));
  for (const node::Change& change : changes) {
    to.bytes(change.key);
    to.bytes(change.event);
  }
  block.last = index;
  block.counted += size;
}

void ChangeHistory::begin_after(raft::Index index) {
  blocks_.clear();
  counted_ = 0;
  known_from_ = index;
}

void ChangeHistory::read(raft::Index after, const std::function<bool(BytesView key)>& is_wanted,
                         const std::function<bool(const Changed&)>& show) const {
  for (auto block = std::ranges::upper_bound(blocks_, after, {}, &Block::last); block != blocks_.end(); ++block) {
    if (block->large != nullptr && !show({.index = block->last, .changes = block->large})) return;
    for (Decoder from(block->packed); from.left() > 0;) {
      const raft::Index index{from.u64()};
      std::vector<node::Change> wanted;
      for (std::uint32_t left = from.u32(); left > 0; --left) {
        const BytesView key = from.bytes();
        const BytesView event = from.bytes();
        if (after < index && is_wanted(key)) wanted.push_back({.key = Bytes(key), .event = Bytes(event)});
      }
      if (wanted.empty()) continue;
      if (!show({.index = index, .changes = std::make_shared<const std::vector<node::Change>>(std::move(wanted))}))
        return;
    }
  }
}

}  // namespace zraft::session
