// SPDX-License-Identifier: Apache-2.0
//
// Values that were read from the disk repeatedly. The system's page cache is the large cache; this one saves the way to
// a worker and back. The stores of a host can share it. Thread-safe.
//
// A value enters with its second read, so those that a watch or a write needs once take no memory. When the cache is
// full, the oldest value leaves that was not used since it was last passed over (the clock algorithm).
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <vector>

#include "zraft/base/piece.h"

namespace zraft::machines {

class ValueCache {
 public:
  struct Key {
    std::uint64_t file = 0;
    std::uint64_t offset = 0;
    friend auto operator<=>(const Key&, const Key&) = default;
  };

  explicit ValueCache(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  [[nodiscard]] std::uint64_t number_file();  // for Key::file; never the same twice
  [[nodiscard]] std::optional<Piece> find(Key key);
  // Reports a read from the disk. The cache may copy the value.
  void offer(Key key, BytesView value);

 private:
  struct Hash {
    std::size_t operator()(const Key& key) const;
  };
  struct Entry {
    Piece value;
    bool was_used = false;
  };

  void make_room();

  const std::size_t bytes_max_;
  std::mutex mutex_;
  std::unordered_map<Key, Entry, Hash> entries_;
  std::deque<Key> order_;
  std::vector<std::uint16_t> offered_;  // by the hash of a key: further bits of this hash
  std::size_t bytes_ = 0;
  std::uint64_t files_ = 0;
};

}  // namespace zraft::machines
