// SPDX-License-Identifier: Apache-2.0
//
// Keeps items alive outside a map, while a part of a snapshot is written or read.
#pragma once

#include <span>
#include <utility>
#include <vector>

#include "zraft/machines/store/cow_map.h"

namespace zraft::machines {

// A list of reference-counted map items, which keeps each item alive by holding one reference to it.
class HeldItems {
 public:
  HeldItems() = default;
  HeldItems(const HeldItems&) = delete;
  HeldItems& operator=(const HeldItems&) = delete;
  HeldItems(HeldItems&& other) noexcept : items_(std::exchange(other.items_, {})), next_(other.next_) {}
  HeldItems& operator=(HeldItems&&) = delete;
  ~HeldItems() {
    while (const CowMap::Item* item = take_next()) CowMap::Item::drop(item);
  }

  // Takes over one reference to `item` from the caller.
  void add(const CowMap::Item* item) { items_.push_back(item); }
  // Returns the next item in the order of add(), and gives its reference to the caller. Returns null at the end.
  [[nodiscard]] const CowMap::Item* take_next() { return next_ < items_.size() ? items_[next_++] : nullptr; }
  [[nodiscard]] std::span<const CowMap::Item* const> all() const { return std::span(items_).subspan(next_); }

 private:
  std::vector<const CowMap::Item*> items_;
  std::size_t next_ = 0;
};

}  // namespace zraft::machines
