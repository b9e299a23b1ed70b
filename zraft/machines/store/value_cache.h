// SPDX-License-Identifier: Apache-2.0
//
// Caches values from the disk that will probably be read soon: those that a client has read by their key, and those of
// keys that are written often. The operating system's page cache is the main cache; this small cache saves the round
// trip to a worker thread. The stores of a host can share one ValueCache. Thread-safe.
//
// Each key has one slot, so a new value evicts the key's old value. A full cache evicts with the clock algorithm: the
// oldest value goes, unless it was used since the last sweep.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>

#include "zraft/base/piece.h"
#include "zraft/node/allowance.h"

namespace zraft::machines {

class ValueCache {
 public:
  struct Key {
    std::uint64_t file = 0;
    std::uint64_t offset = 0;
    friend auto operator<=>(const Key&, const Key&) = default;
  };

  // `page_cache_bytes` is the assumed size of the operating system's page cache. As long as all files with large values
  // fit into that size, a request for many values reads ahead in these files (ValueFile::load_around()).
  explicit ValueCache(const node::Allowance& bytes_max, std::uint64_t page_cache_bytes = std::uint64_t{1} << 30)
      : bytes_max_(bytes_max), page_cache_bytes_(page_cache_bytes) {}

  void add_file(std::uint64_t bytes) { file_bytes_ += bytes; }
  void remove_file(std::uint64_t bytes) { file_bytes_ -= bytes; }
  [[nodiscard]] bool do_files_fit_page_cache() const { return file_bytes_ <= page_cache_bytes_; }

  [[nodiscard]] std::uint64_t new_number();  // returns a unique id for a file or a store
  // Returns the value at the file position `key` if it is cached in `slot`, or nullopt. `slot` is a hash of the
  // client's key (ValueDisk::slot_of()), so several keys may compete for one slot.
  [[nodiscard]] std::optional<Piece> find(std::uint64_t slot, Key key);
  void add(std::uint64_t slot, Key key, BytesView value);  // copies the value
  void shrink();  // evicts values until the cache fits into its current memory allowance

 private:
  struct Entry {
    Key key;
    Piece value;
    bool was_used = false;
  };

  void evict_to_fit();

  const node::Allowance bytes_max_;
  const std::uint64_t page_cache_bytes_;
  std::atomic<std::uint64_t> file_bytes_ = 0;
  std::mutex mutex_;
  std::map<std::uint64_t, Entry> entries_;  // maps a slot (see find()) to the value cached in it
  std::deque<std::uint64_t> order_;
  std::size_t bytes_ = 0;
  node::Allowance::Charge charge_{bytes_max_};
  std::uint64_t numbers_ = 0;
};

}  // namespace zraft::machines
