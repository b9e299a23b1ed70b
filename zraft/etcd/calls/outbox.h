// SPDX-License-Identifier: Apache-2.0
//
// Queues the answers of a watch stream until the client is ready. The answers go to the transport as the client reads.
// The end of the call frees the answers that still wait.
//
// The transport keeps shared pieces until the client reads them, even after the end of the call. So the transport gets
// shared pieces only while the WatchHub has plenty of memory. Otherwise it gets copies, in small parts. Clients that
// never read then cannot hold the memory that other clients' events need.
#pragma once

#include <cstddef>
#include <list>

#include "zraft/base/piece.h"
#include "zraft/etcd/group/answers.h"
#include "zraft/etcd/group/watch_hub.h"

namespace zraft::etcd {

class Outbox {
 public:
  // Requires: `answers` and `hub` outlive this object.
  Outbox(Answers& answers, const WatchHub& hub) : answers_(answers), hub_(hub) {}

  // Answers reach the client in the order of these calls.
  void send(Pieces answer);
  void send(const google::protobuf::Message& answer);
  // Encodes `head` as the first piece of an answer. `pieces` is the number of pieces that will follow. While the
  // returned Piece exists, the WatchHub's memory limit is charged for its size, plus an overhead per piece.
  [[nodiscard]] Piece head_of(const google::protobuf::Message& head, std::size_t pieces) const;
  // Passes waiting answers to the transport. Call pass_on() when the client has read data.
  void pass_on();

  [[nodiscard]] std::size_t waiting_bytes() const { return waiting_bytes_; }
  [[nodiscard]] std::size_t unread_bytes() const { return waiting_bytes_ + answers_.queued_bytes(); }
  // Returns true if the client had data to read but has read nothing since the last check_stalled().
  [[nodiscard]] bool check_stalled();

 private:
  void pass_part(std::size_t size_max);

  Answers& answers_;
  const WatchHub& hub_;
  std::list<Pieces> waiting_;  // a list, because even an empty deque allocates
  std::size_t waiting_bytes_ = 0;
  // True if the transport may still hold an answer that was passed by reference. Answers that are passed by copy must
  // wait meanwhile, or they would overtake that answer.
  bool has_shared_ = false;
  // True if pass_part() has begun to copy `waiting_.front()` to the transport, and has not finished.
  bool is_in_parts_ = false;
  std::size_t piece_ = 0;  // index of the piece that is passed on next, within the first waiting answer
  std::size_t queued_at_check_ = 0;
  bool has_passed_ = false;  // data went to the transport since the last check_stalled()
};

}  // namespace zraft::etcd
