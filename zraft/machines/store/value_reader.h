// SPDX-License-Identifier: Apache-2.0
//
// Gives the rules the value of an item, wherever it is. Off the loop, a reader simply waits for the disk. On the loop
// the request runs as a trial, in which the reader only notes what is missing:
//
//   begin_trial() --> the query runs --> end_trial() --+-- nothing was missing: the answer counts
//         ^                                            '-- a worker runs the fetch --.
//         '--------------------------------------------------------------------------'
//
// A value that is missing or cannot be read appears empty: see ValueDisk::failure(). Each thread needs its own reader.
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
  // The result of a small value is valid as long as the item's views.
  [[nodiscard]] Piece read(const KvItem& item) {
    return item.large == nullptr ? Piece{nullptr, item.value} : read(*item.large);
  }

  // `fetched`: the result of end_trial() for the same request, after it has run. May be null.
  void begin_trial(std::shared_ptr<node::Fetch> fetched = nullptr);
  // Begins the trial of a command. Until unpin(), the reader keeps the values that it finds, so that the command
  // needs no disk even if they leave the memory in between.
  void begin_pinning();
  [[nodiscard]] bool has_missed() const { return !missed_.empty(); }
  // Returns null if nothing was missing.
  [[nodiscard]] std::shared_ptr<node::Fetch> end_trial();
  void unpin() { pinned_.clear(); }

 private:
  class Fetch;
  enum class Mode : std::uint8_t { blocking, trial, pinning };

  [[nodiscard]] Piece read(const LargeValue& value);
  [[nodiscard]] Piece read(const LargeValue& value, const ValuePlace& place);

  Mode mode_ = Mode::blocking;
  std::shared_ptr<node::Fetch> fetched_;
  std::vector<ValuePlace> missed_;
  std::uint64_t missed_bytes_ = 0;
  std::vector<std::pair<const LargeValue*, Piece>> pinned_;
};

}  // namespace zraft::machines
