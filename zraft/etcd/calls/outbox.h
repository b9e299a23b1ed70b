// SPDX-License-Identifier: Apache-2.0
//
// The answers of a stream of watches that its client is not ready for. They go to the transport as the client reads,
// and the end of the call frees the others.
//
// The transport keeps shared pieces until the client reads them, even after the end of the call. So it gets them only
// while the hub has much memory left, and otherwise copies of small parts. Then clients that never read cannot keep the
// memory that the events of others need.
#pragma once

#include <cstddef>
#include <list>

#include "zraft/base/piece.h"
#include "zraft/etcd/group/answers.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::etcd {

class Outbox {
 public:
  // Requires: both outlive it.
  Outbox(Answers& answers, const WatchHub& hub) : answers_(answers), hub_(hub) {}

  // Each answer follows all earlier ones.
  void send(Pieces answer);
  void send(const google::protobuf::Message& answer);
  // To be called when the client has read.
  void pass_on();

  [[nodiscard]] std::size_t waiting_bytes() const { return waiting_bytes_; }
  [[nodiscard]] std::size_t unread_bytes() const { return waiting_bytes_ + answers_.queued_bytes(); }
  // Returns true if the client has taken nothing since the last call of this function, although it could.
  [[nodiscard]] bool check_stalled();

 private:
  void pass_part(std::size_t size_max);

  Answers& answers_;
  const WatchHub& hub_;
  std::list<Pieces> waiting_;  // an empty deque would allocate
  std::size_t waiting_bytes_ = 0;
  bool has_shared_ = false;   // the transport may have pieces, which parts would overtake
  bool is_in_parts_ = false;  // the first answer has begun
  std::size_t piece_ = 0;     // of that answer, the first one that is not passed completely
  std::size_t queued_at_check_ = 0;
  bool has_passed_ = false;  // something, since the last check
};

}  // namespace zraft::etcd
