// SPDX-License-Identifier: Apache-2.0
//
// Reads that wait until the leader has confirmed its leadership (ReadIndex, thesis 6.4). Reads that arrive during a
// round share the next one. Answers to a round confirm it and all earlier ones. Answers to heartbeats that were sent
// before a read arrived never confirm it (P37, P38). Each round has a number that is new in its term.
#pragma once

#include <vector>

#include "zraft/base/queue.h"
#include "zraft/raft/types.h"

namespace zraft::raft {

class Reads {
 public:
  // A read of this member, all waiting reads of a follower, or a change of members that has found nothing to change.
  struct Reader {
    NodeId follower;           // 0: this member
    std::uint64_t number = 0;  // id of the request, or the follower's attempt
    bool is_change = false;
  };
  struct Batch {
    Round round;
    Index index;  // the commit index when the round began
    std::vector<Reader> readers;
  };

  void add(Reader reader) { waiting_.push_back(reader); }
  [[nodiscard]] bool is_round_wanted() const { return !waiting_.empty(); }
  // Begins a round for all waiting reads.
  Round begin_round(Index commit);
  // The newest round. Heartbeats carry its number.
  [[nodiscard]] Round newest() const { return newest_; }
  [[nodiscard]] std::vector<Batch> confirmed(Round up_to);
  // Removes and returns all waiting reads, because leadership is lost.
  [[nodiscard]] std::vector<Reader> take_all();
  [[nodiscard]] std::size_t size() const { return size_ + waiting_.size(); }

 private:
  Round newest_;
  std::vector<Reader> waiting_;
  Queue<Batch> rounds_;
  std::size_t size_ = 0;
};

}  // namespace zraft::raft
