// SPDX-License-Identifier: Apache-2.0
//
// See outbox.h.
#include "zraft/etcd/calls/outbox.h"

#include <google/protobuf/message.h>

#include <utility>

namespace zraft::etcd {
namespace {

// Answers stay in the outbox while the transport holds at least this many bytes that the client has not read.
constexpr std::size_t outbox_window = std::size_t{256} << 10;
// An answer that is copied to the transport is split into parts of at most this size.
constexpr std::size_t outbox_part_bytes = std::size_t{64} << 10;
// Replaces `outbox_window` and `outbox_part_bytes` while the node's clients together have too much unread data.
constexpr std::size_t outbox_tight_bytes = std::size_t{4} << 10;
// The memory that is counted for each answer in addition to its encoded size.
constexpr std::size_t outbox_overhead = 200;
constexpr std::size_t outbox_piece_overhead = 64;

struct ChargedBytes {
  ChargedBytes(Bytes encoded, const WatchHub& hub) : bytes(std::move(encoded)), charge(hub) {}

  const Bytes bytes;
  WatchHub::Charge charge;
};

}  // namespace

void Outbox::send(Pieces answer) {
  waiting_bytes_ += size_of(answer) + outbox_overhead;
  waiting_.push_back(std::move(answer));
  pass_on();
}

void Outbox::send(const google::protobuf::Message& answer) {
  waiting_.empty() ? answers_.send(answer) : send(Pieces{head_of(answer, 0)});
}

Piece Outbox::head_of(const google::protobuf::Message& head, std::size_t pieces) const {
  const auto owner = std::make_shared<ChargedBytes>(head.SerializeAsString(), hub_);
  owner->charge.add(owner->bytes.size() + outbox_overhead + pieces * outbox_piece_overhead);
  return {owner, owner->bytes};
}

void Outbox::pass_on() {
  while (!waiting_.empty()) {
    const bool has_room = answers_.has_room();
    if (answers_.queued_bytes() >= (has_room ? outbox_window : outbox_tight_bytes)) return;
    has_shared_ = has_shared_ && answers_.queued_bytes() != 0;
    const bool copies = is_in_parts_ || !hub_.has_much_memory();
    if (copies && has_shared_) return;
    has_passed_ = true;
    if (copies) {
      pass_part(has_room ? outbox_part_bytes : outbox_tight_bytes);
      continue;
    }
    Pieces answer = std::move(waiting_.front());
    waiting_.pop_front();
    waiting_bytes_ -= size_of(answer) + outbox_overhead;
    has_shared_ = true;
    answers_.send_encoded(std::move(answer));
  }
}

void Outbox::pass_part(std::size_t size_max) {
  Pieces& answer = waiting_.front();
  if (!std::exchange(is_in_parts_, true)) answers_.begin_parts_of(answer);
  Piece& piece = answer[piece_];
  const BytesView part = piece.bytes.substr(0, size_max);
  answers_.send_part(part);
  waiting_bytes_ -= part.size();
  piece.bytes.remove_prefix(part.size());
  if (!piece.bytes.empty()) return;
  piece.owner = nullptr;
  if (++piece_ < answer.size()) return;
  waiting_.pop_front();
  waiting_bytes_ -= outbox_overhead;
  is_in_parts_ = false;
  piece_ = 0;
}

bool Outbox::check_stalled() {
  const std::size_t queued = answers_.queued_bytes();
  const bool is_same = std::exchange(queued_at_check_, queued) == queued;
  return !std::exchange(has_passed_, false) && is_same && queued != 0;
}

}  // namespace zraft::etcd
