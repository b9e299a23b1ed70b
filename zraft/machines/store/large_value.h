// SPDX-License-Identifier: Apache-2.0
//
// The one changeable part of an item: where its value is, if the value is large. A new value is in memory. When a
// durable snapshot holds it, the value moves to that file, and later to the file that replaces it:
//
//   put --> in memory --snapshot--> part 1..900 --rewrite--> part 1..4000 --last reference--> the file is closed
//
// The bytes never change. A reader takes a reference to the memory or the file, so any thread may move a value while
// others read it. Where a value is differs between members, and no result may depend on it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <variant>

#include "zraft/base/piece.h"

namespace zraft::machines {

// Values of up to this size are part of their item. Quota and snapshots depend on it, so it is equal at all members.
constexpr std::size_t small_value_bytes = 256;

class ValueFile;

struct ValuePlace {
  std::shared_ptr<const ValueFile> file;
  std::uint64_t offset = 0;
  std::uint32_t size = 0;
  std::uint32_t checksum = 0;  // CRC32C of the value
};

class LargeValue {
 public:
  // `buffer` keeps the value valid and unchanged; null: the value is copied.
  LargeValue(BytesView value, std::shared_ptr<const void> buffer, std::uint32_t head, bool is_hot);
  LargeValue(const ValuePlace& place, std::uint32_t head);

  [[nodiscard]] std::uint32_t size() const { return size_; }
  // checksum_of_some() of the key and the value. With it, replacing an item updates the digest without reading
  // anything.
  [[nodiscard]] std::uint32_t head() const { return head_; }
  // Its key was written shortly before too. Such a value goes to the cache when it leaves the memory.
  [[nodiscard]] bool is_hot() const { return is_hot_; }

  [[nodiscard]] std::variant<Piece, ValuePlace> find() const;
  // Requires: the file has the same bytes, and was verified.
  void move_to(ValuePlace place) const;
  // For a value that stays in memory: copies it, so that it no longer keeps the entry of the log that has brought it.
  // Requires: it is in memory, and no other thread moves it.
  void leave_buffer() const;

 private:
  class Locked;

  mutable std::shared_ptr<const void> holder_;  // of the memory, or the ValueFile
  union {
    mutable const char* data_;
    mutable std::uint64_t offset_;
  };
  const std::uint32_t size_;
  const std::uint32_t head_;
  mutable std::uint32_t checksum_ = 0;
  const bool is_hot_ = false;
  mutable bool is_on_disk_ = false;
  mutable std::atomic_flag is_locked_;  // guards the mutable members. A mutex would double the size
};

}  // namespace zraft::machines
