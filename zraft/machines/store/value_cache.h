// SPDX-License-Identifier: Apache-2.0
//
// Values on the disk that will probably be read soon: those that a client has read by their key, and those of keys that
// are written often. The system's page cache is the large cache; this one saves the way to a worker and back. The
// stores of a host can share it. Thread-safe.
//
// Each key has one slot, so a new value drives out the old one. When the cache is full, the oldest value leaves that
// was not used since it was last passed over (the clock algorithm).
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

  // While all files fit into `page_cache_bytes` of the system's cache, lists read them in large pieces.
  explicit ValueCache(const node::Allowance& bytes_max, std::uint64_t page_cache_bytes = std::uint64_t{1} << 30)
      : bytes_max_(bytes_max), page_cache_bytes_(page_cache_bytes) {}

  void add_file(std::uint64_t bytes) { file_bytes_ += bytes; }
  void remove_file(std::uint64_t bytes) { file_bytes_ -= bytes; }
  [[nodiscard]] bool do_files_fit_page_cache() const { return file_bytes_ <= page_cache_bytes_; }

  [[nodiscard]] std::uint64_t new_number();  // for files and stores; never the same twice
  // `slot`: see ValueDisk::slot_of(). Keys may share one.
  [[nodiscard]] std::optional<Piece> find(std::uint64_t slot, Key key);
  void add(std::uint64_t slot, Key key, BytesView value);  // copies it
  void shrink();                                           // to what its allowance has now

 private:
  struct Entry {
    Key key;
    Piece value;
    bool was_used = false;
  };

  void make_room();

  const node::Allowance bytes_max_;
  const std::uint64_t page_cache_bytes_;
  std::atomic<std::uint64_t> file_bytes_ = 0;
  std::mutex mutex_;
  std::map<std::uint64_t, Entry> entries_;  // by slot
  std::deque<std::uint64_t> order_;
  std::size_t bytes_ = 0;
  node::Allowance::Charge charge_{bytes_max_};
  std::uint64_t numbers_ = 0;
};

}  // namespace zraft::machines
