// SPDX-License-Identifier: Apache-2.0
//
// Gives the rules the value of an item, wherever it is. Off the loop, a reader simply waits for the disk. On the loop
// the request runs as a trial, in which the reader only notes what is missing:
//
//   begin_trial() --> the query runs --> end_trial() --+-- nothing was missing: the answer counts
//         ^                                            '-- a worker runs the fetch --.
//         '--------------------------------------------------------------------------'
//
// In a trial, a value that is missing appears empty, and the answer is void. Each thread needs its own reader.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "zraft/machines/store/kv_store.h"
#include "zraft/machines/store/value_disk.h"
#include "zraft/node/large_state.h"

namespace zraft::machines {

class ValueReader {
 public:
  // The result of a small value is valid as long as the item's views. `is_sought`: a client has named the key, so a
  // fetch adds the value to the cache. Errors: those of read_values().
  [[nodiscard]] Result<Piece> read(const KvItem& item, bool is_sought = false) {
    return item.large == nullptr ? Piece{nullptr, item.value} : read_large(item, is_sought);
  }

  // `fetched`: the result of end_trial() for the same request, after it has run. May be null.
  void begin_trial(std::shared_ptr<node::Fetch> fetched = nullptr);
  // Begins the trial of a command. Until unpin(), the reader keeps the values that it finds, so that the command
  // needs no disk even if they leave the memory in between.
  void begin_pinning();
  [[nodiscard]] bool has_missed() const { return missed_.bytes != 0; }
  // Returns null if nothing was missing.
  [[nodiscard]] std::shared_ptr<node::Fetch> end_trial();
  void unpin() { pinned_.clear(); }

 private:
  class Fetch;
  enum class Mode : std::uint8_t { blocking, trial, pinning };

  struct Missed {
    std::vector<ValuePlace> places;
    std::uint64_t bytes = 0;
    std::vector<std::pair<std::uint64_t, ValuePlace>> sought;  // with their slots in the cache
  };

  [[nodiscard]] Result<Piece> read_large(const KvItem& item, bool is_sought);
  [[nodiscard]] Result<Piece> read_at(const ValuePlace& place, const KvItem& item, bool is_sought);

  Mode mode_ = Mode::blocking;
  std::shared_ptr<node::Fetch> fetched_;
  Missed missed_;
  std::vector<std::pair<const LargeValue*, Piece>> pinned_;
};

}  // namespace zraft::machines
