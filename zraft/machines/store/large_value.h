// SPDX-License-Identifier: Apache-2.0
//
// The location of a large value, which is the only mutable part of an item. A new value is in memory. When a durable
// snapshot holds the value, it moves to that file, and later to the file that replaces that file:
//
//   put --> in memory --snapshot--> part 1..900 --rewrite--> part 1..4000 --last reference--> the file is closed
//
// The bytes never change. A reader takes a reference to the memory or the file, so any thread may move a value while
// others read it. The location of a value differs between members, and no result may depend on it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <variant>

#include "zraft/base/piece.h"

namespace zraft::machines {

// Values of up to this size are stored inside their item. The quota and the snapshot format depend on this limit, so it
// must be equal at all members.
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
  // `buffer` keeps the value valid and unchanged. If `buffer` is null, the value is copied.
  LargeValue(BytesView value, std::shared_ptr<const void> buffer, std::uint32_t head, bool is_hot);
  LargeValue(const ValuePlace& place, std::uint32_t head);

  [[nodiscard]] std::uint32_t size() const { return size_; }
  // A checksum of the first bytes of the key and the value (checksum_of_some()). It is kept in memory, so that the map
  // can update its digest without reading the value from disk when the item is replaced.
  [[nodiscard]] std::uint32_t head() const { return head_; }
  // True if this value replaced a recent write of the same key. A hot value is added to the ValueCache when it moves to
  // disk.
  [[nodiscard]] bool is_hot() const { return is_hot_; }

  [[nodiscard]] std::variant<Piece, ValuePlace> find() const;
  // Makes `place` the location of the value. Requires: the file has the same bytes there, and was verified.
  void move_to(ValuePlace place) const;
  // Copies the value into its own buffer, so that it no longer keeps its log entry in memory. Use it for a value that
  // does not move to disk. Requires: the value is in memory, and no other thread moves it.
  void leave_buffer() const;

 private:
  class Locked;

  mutable std::shared_ptr<const void> holder_;  // the buffer with the value, or its ValueFile
  union {
    mutable const char* data_;
    mutable std::uint64_t offset_;
  };
  const std::uint32_t size_;
  const std::uint32_t head_;
  mutable std::uint32_t checksum_ = 0;
  const bool is_hot_ = false;
  mutable bool is_on_disk_ = false;
  // A lock for the mutable members. A mutex would double the size of this object.
  mutable std::atomic_flag is_locked_;
};

}  // namespace zraft::machines
