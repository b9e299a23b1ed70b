// SPDX-License-Identifier: Apache-2.0
//
// The most recent changes of one group, from which watches resume. Every member records the changes of every entry, but
// few are ever read. So small changes are packed into blocks, and dropped a block at a time. Separate objects would be
// cold in the processor's cache when freed, and slow down the allocations that reuse them.
//
// Not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "zraft/base/queue.h"
#include "zraft/node/state_machine.h"

namespace zraft::session {

// The changes of one entry, or the subset that concerns a watch. Watches with the same keys share the list.
struct Changed {
  raft::Index index;
  std::shared_ptr<const std::vector<node::Change>> changes;
};

// These return the bytes that one change, or all changes of one entry, count towards the history's size limit.
[[nodiscard]] std::size_t counted_size(const node::Change& change);
[[nodiscard]] std::size_t counted_size(const std::vector<node::Change>& changes);

class ChangeHistory {
 public:
  // `applied`: the last applied index; earlier changes are not known.
  ChangeHistory(std::size_t bytes_max, raft::Index applied) : bytes_max_(bytes_max), known_from_(applied) {}

  [[nodiscard]] std::size_t bytes_max() const { return bytes_max_; }
  [[nodiscard]] std::size_t bytes() const { return counted_; }
  // All changes after this index are stored.
  [[nodiscard]] raft::Index known_from() const { return known_from_; }

  // Both overloads add the changes of one entry, and return their counted_size(). Requires: the indexes increase from
  // call to call.
  std::size_t add(const Changed& entry);
  // This overload is for changes that are not already shared with a watch.
  std::size_t add(raft::Index index, std::vector<node::Change> changes);
  // Forgets everything. The next changes are those after `index`.
  void begin_after(raft::Index index);

  // Calls `show` for each entry after the index `after`, until `show` returns false. May skip the changes whose keys
  // `is_wanted` rejects, and the entries that have only such changes.
  void read(raft::Index after, const std::function<bool(BytesView key)>& is_wanted,
            const std::function<bool(const Changed&)>& show) const;

 private:
  struct Block {
    Bytes packed;  // for each entry: u64 index, u32 number of changes, and the key and the event of each
    // If set, the block holds only these changes of one entry, which are too large to copy into `packed`.
    std::shared_ptr<const std::vector<node::Change>> large;
    raft::Index last;
    std::size_t counted = 0;
  };

  void pack(raft::Index index, const std::vector<node::Change>& changes, std::size_t size);
  void count(std::size_t size);

  const std::size_t bytes_max_;
  Queue<Block> blocks_;
  std::size_t counted_ = 0;  // the sum of counted_size() over all stored entries
  raft::Index known_from_;
};

}  // namespace zraft::session
