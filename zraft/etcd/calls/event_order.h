// SPDX-License-Identifier: Apache-2.0
//
// Merges the events of all watches of one stream by revision. The WatchHub delivers a page of changes watch by watch.
// But etcd sends events revision by revision, and programs with one stream for all their watches can see that order:
//
//   added   watch 0: revisions 2, 3, 6    watch 1: revisions 4, 5
//   taken   watch 0: 2, 3    watch 1: 4, 5    watch 0: 6
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "zraft/base/piece.h"
#include "zraft/kv/revisions.h"

namespace zraft::etcd {

// Appends `more`, or extends the last piece if `more` follows it directly in the same buffer.
void append_events(Pieces& pieces, Piece more);

class EventOrder {
 public:
  // The events of one watch for one or more complete revisions.
  struct Events {
    std::int64_t watch = 0;
    kv::Revision first = 0;
    kv::Revision header = 0;  // the revision that the responses report
    // The encoded events of each response; all but the last are marked as fragments.
    std::vector<Pieces> responses = {};
    bool wants_fragments = false;  // the client has requested fragments, so responses must not be joined
  };

  // Requires: the events of each watch are added in their order.
  void add(Events events);
  [[nodiscard]] std::vector<Events> take();
  [[nodiscard]] bool is_empty() const { return waiting_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  // True while the queue has room for a separate Events object per watch and revision. If false, the caller should put
  // several revisions into each object. The events of different watches are then no longer in revision order, as in
  // etcd when a stream is overloaded.
  [[nodiscard]] bool can_split() const { return waiting_.size() < parts_max; }

 private:
  static constexpr std::size_t parts_max = 20'000;

  std::vector<Events> waiting_;
  std::size_t bytes_ = 0;
};

}  // namespace zraft::etcd
