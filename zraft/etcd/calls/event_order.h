// SPDX-License-Identifier: Apache-2.0
//
// Merges the events of the watches of one stream. The hub gives a page of changes to one watch after the other, but
// etcd sends one revision after the other, and programs with one stream for all their watches see that order:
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

// Appends a piece, or extends the last one if the bytes follow it directly.
void append_events(Pieces& pieces, Piece more);

class EventOrder {
 public:
  // Whole revisions of one watch.
  struct Events {
    std::int64_t watch = 0;
    kv::Revision first = 0;
    kv::Revision header = 0;             // the revision that the responses report
    std::vector<Pieces> responses = {};  // all but the last are fragments
    bool wants_fragments = false;        // so responses must not be joined
  };

  // Requires: the events of each watch are added in their order.
  void add(Events events);
  [[nodiscard]] std::vector<Events> take();
  [[nodiscard]] bool is_empty() const { return waiting_.empty(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  // False if too much waits already. Further pages should then be added whole, and so lose their order, as they do in
  // etcd when a stream is overloaded.
  [[nodiscard]] bool can_split() const { return waiting_.size() < parts_max; }

 private:
  static constexpr std::size_t parts_max = 20'000;

  std::vector<Events> waiting_;
  std::size_t bytes_ = 0;
};

}  // namespace zraft::etcd
