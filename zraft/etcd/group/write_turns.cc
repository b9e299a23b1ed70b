// SPDX-License-Identifier: Apache-2.0
//
// See write_turns.h.
#include "zraft/etcd/group/write_turns.h"

#include <utility>

namespace zraft::etcd {

void WriteTurns::add(const Flow& flow, std::size_t bytes, Send send) {
  waiting_.push(flow, bytes, {.bytes = bytes, .send = std::move(send)});
  release();
}

void WriteTurns::on_ended(std::size_t bytes) {
  bytes_in_flight_ -= bytes;
  window_.on_ended(loop_.turn_time(), delay_);
  release();
}

void WriteTurns::note_time(Duration took, raft::Term term) {
  if (std::exchange(term_, term) != term || took < delay_) delay_ = took;
}

// A write that is refused ends inside `send`.
void WriteTurns::release() {
  if (std::exchange(is_releasing_, true)) return;
  while (!waiting_.empty() && window_.has_room_for(waiting_.front().bytes, bytes_in_flight_)) {
    Waiting next = waiting_.pop_front();
    bytes_in_flight_ += next.bytes;
    if (next.send()) {
      window_.on_sent(next.bytes);
    } else {
      bytes_in_flight_ -= next.bytes;
    }
  }
  is_releasing_ = false;
}

}  // namespace zraft::etcd
