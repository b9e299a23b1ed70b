// SPDX-License-Identifier: Apache-2.0
//
// The encoded answers of a stream that its client is not ready for. They go to the transport as the client reads. So
// the JSON gateway translates only a few at a time, and the end of the call frees the others.
#pragma once

#include <cstddef>
#include <list>
#include <utility>

#include "zraft/base/piece.h"
#include "zraft/etcd/group/answers.h"

namespace zraft::etcd {

class Outbox {
 public:
  // Requires: `answers` outlives it.
  explicit Outbox(Answers& answers) : answers_(answers) {}

  void add(Pieces answer) {
    waiting_bytes_ += size_of(answer) + answer_overhead;
    waiting_.push_back(std::move(answer));
    pass_on();
  }
  // Follows all earlier answers. It does not wait here, so that the limits of the transport apply to it.
  void send(const google::protobuf::Message& answer) {
    while (!waiting_.empty()) pass_first();
    answers_.send(answer);
  }
  // To be called when the client has read.
  void pass_on() {
    while (!waiting_.empty() && answers_.queued_bytes() < queued_bytes_max) pass_first();
  }

  [[nodiscard]] std::size_t unread_bytes() const { return waiting_bytes_ + answers_.queued_bytes(); }
  // Returns true if the client has taken nothing since the last call of this function, although it could.
  [[nodiscard]] bool check_stalled() {
    const std::size_t queued = answers_.queued_bytes();
    const bool is_same = std::exchange(queued_at_check_, queued) == queued;
    return !std::exchange(has_passed_, false) && is_same && queued != 0;
  }

 private:
  static constexpr std::size_t queued_bytes_max = std::size_t{256} << 10;
  static constexpr std::size_t answer_overhead = 200;  // bytes

  void pass_first() {
    Pieces answer = std::move(waiting_.front());
    waiting_.pop_front();
    waiting_bytes_ -= size_of(answer) + answer_overhead;
    has_passed_ = true;
    answers_.send_encoded(std::move(answer));
  }

  Answers& answers_;
  std::list<Pieces> waiting_;  // an empty deque would allocate
  std::size_t waiting_bytes_ = 0;
  std::size_t queued_at_check_ = 0;
  bool has_passed_ = false;  // an answer, since the last check
};

}  // namespace zraft::etcd
