// SPDX-License-Identifier: Apache-2.0
//
// See memory_account.h.
#include "zraft/node/memory_account.h"

#include <algorithm>
#include <utility>

namespace zraft::node {
namespace {

constexpr std::uint64_t account_limit_max = std::uint64_t{1} << 56;  // so that multiplying the limit cannot overflow

// Returns the memory that is assumed for the program itself: what an idle node holds as MemoryKind::other.
std::int64_t program_bytes_of(std::int64_t limit) { return std::min(std::int64_t{16} << 20, limit / 4); }

// Returns the memory that the long-lived kinds (MemoryKind::stores to `watches`) must leave to the other, short-lived
// kinds. A small node leaves a larger fraction, because the short-lived kinds have fixed minimum sizes.
std::int64_t headroom_of(std::int64_t limit) {
  constexpr std::int64_t least = std::int64_t{32} << 20;
  return std::clamp(least, limit / 8, limit / 4);
}

}  // namespace

void MemoryAccount::set_limit(std::uint64_t limit) {
  limit_.store(static_cast<std::int64_t>(std::min(limit, account_limit_max)), std::memory_order_relaxed);
  room_->notify();
}

std::int64_t MemoryAccount::held(MemoryKind kind) const {
  return held_[std::to_underlying(kind)].load(std::memory_order_relaxed);
}

std::int64_t MemoryAccount::held_up_to(MemoryKind last) const {
  std::int64_t sum = 0;
  for (std::size_t at = 0; at <= std::to_underlying(last); ++at) sum += held_[at].load(std::memory_order_relaxed);
  return sum;
}

std::int64_t MemoryAccount::drawn() const { return held_up_to(MemoryKind::events) - held(MemoryKind::reserve); }

void MemoryAccount::add(MemoryKind kind, std::int64_t bytes) {
  held_[std::to_underlying(kind)].fetch_add(bytes);
  if (bytes < 0) room_->notify();
}

void MemoryAccount::note_measured(std::uint64_t bytes) {
  const std::int64_t other = std::max<std::int64_t>(static_cast<std::int64_t>(bytes) - drawn(), 0);
  const std::int64_t rise = other - held_[std::to_underlying(MemoryKind::other)].exchange(other);
  // If the key-value stores have freed memory but the process has not shrunk, the heap is fragmented. Fragmentation
  // lasts, so add it to `lasting_other_` now instead of in end_period().
  const std::int64_t stores = held(MemoryKind::stores);
  if (const std::int64_t gaps = std::min(rise, std::exchange(measured_stores_, stores) - stores); gaps > 0) {
    lasting_other_ += gaps;
    least_other_ += gaps;
  }
  least_other_ = std::min(least_other_, other);
  if (other < lasting_other_) lasting_other_ = other;
  room_->notify();
}

void MemoryAccount::end_period() { lasting_other_ = std::exchange(least_other_, held(MemoryKind::other)); }

std::int64_t MemoryAccount::free() const { return limit() - headroom_of(limit()) / 2 - held_up_to(MemoryKind::other); }

std::int64_t MemoryAccount::free_for_long_lived() const {
  return free_for_stores() - held(MemoryKind::connections) - held(MemoryKind::watches);
}

std::int64_t MemoryAccount::free_for_stores() const {
  return limit() - headroom_of(limit()) - program_bytes_of(limit()) - unaccounted() - held_up_to(MemoryKind::reserve);
}

std::int64_t MemoryAccount::promised() const {
  if (promised_part_ == 0) return 0;
  return std::max<std::int64_t>((limit() / promised_part_) - held_up_to(MemoryKind::reserve), 0);
}

std::int64_t MemoryAccount::unaccounted() const {
  return std::max<std::int64_t>(lasting_other_.load(std::memory_order_relaxed) - program_bytes_of(limit()), 0);
}

}  // namespace zraft::node
