// SPDX-License-Identifier: Apache-2.0
//
// Reads the value of an item, whether it is in memory or on disk. On a worker thread, a reader simply waits for the
// disk. On the event loop, the request runs as a trial, in which the reader only records the values that are not in
// memory:
//
//   begin_trial() --> the query runs --> end_trial() --+-- nothing was missing: the answer counts
//         ^                                            '-- a worker runs the fetch --.
//         '--------------------------------------------------------------------------'
//
// In a trial, a missing value appears empty, and the answer must be discarded. Each thread needs its own reader.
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
  // Returns the value of the item. A small value is not copied, so it is valid only as long as `item.value`. Set
  // `is_sought` if a client has asked for exactly this key; the fetch after a trial run then also caches the value.
  // Errors: those of read_values().
  [[nodiscard]] Result<Piece> read(const KvItem& item, bool is_sought = false) {
    return item.large == nullptr ? Piece{nullptr, item.value} : read_large(item, is_sought);
  }

  // Begins a trial run of a request. In a trial run, read() never touches the disk, and only notes which values are not
  // in memory. When retrying a request, run the fetch that end_trial() returned, and pass it as `fetched`.
  void begin_trial(std::shared_ptr<node::Fetch> fetched = nullptr);
  // Like begin_trial(), but for a command. The reader also keeps each value that it finds in memory, until unpin(). The
  // command then needs no disk read, even if a snapshot moves these values to disk before the command runs.
  void begin_pinning();
  [[nodiscard]] bool has_missed() const { return missed_.bytes != 0; }
  // Ends the trial. Returns a fetch that loads the missing values, or null if no value was missing.
  [[nodiscard]] std::shared_ptr<node::Fetch> end_trial();
  void unpin() { pinned_.clear(); }

 private:
  class Fetch;
  enum class Mode : std::uint8_t { blocking, trial, pinning };

  struct Missed {
    std::vector<ValuePlace> places;
    std::uint64_t bytes = 0;
    // The missed values that were read with `is_sought`, each with the slot that it will get in the ValueCache.
    std::vector<std::pair<std::uint64_t, ValuePlace>> sought;
  };

  [[nodiscard]] Result<Piece> read_large(const KvItem& item, bool is_sought);
  [[nodiscard]] Result<Piece> read_at(const ValuePlace& place, const KvItem& item, bool is_sought);

  Mode mode_ = Mode::blocking;
  std::shared_ptr<node::Fetch> fetched_;
  Missed missed_;
  std::vector<std::pair<const LargeValue*, Piece>> pinned_;
};

}  // namespace zraft::machines
