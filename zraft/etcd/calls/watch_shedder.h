// SPDX-License-Identifier: Apache-2.0
//
// Ends watch streams, largest first, when the stores have grown and need the memory back (node::Allowance::surplus).
// The clients open the streams again, here or at another node, and this node then refuses the watches that do not fit.
// The timer that checks for this runs only while there are streams.
#pragma once

#include <cstddef>
#include <set>
#include <utility>

#include "zraft/etcd/group/answers.h"
#include "zraft/node/allowance.h"
#include "zraft/node/loop.h"

namespace zraft::etcd {

class WatchShedder {
 public:
  class Stream {
   public:
    virtual ~Stream() = default;
    [[nodiscard]] virtual std::size_t memory() const = 0;
    virtual void shed(const Status& why) = 0;  // ends the stream, and frees what memory() counts
  };

  explicit WatchShedder(node::Allowance watches) : watches_(std::move(watches)) {}

  // Requires: all streams run on this loop, and each is removed before it is destroyed.
  void add(node::Loop& loop, Stream& stream);
  void remove(Stream& stream) { streams_.erase(&stream); }

 private:
  void check_later(node::Loop& loop);
  void shed();

  const node::Allowance watches_;
  std::set<Stream*> streams_;
  bool will_check_ = false;
  node::Lifetime lifetime_;
};

}  // namespace zraft::etcd
