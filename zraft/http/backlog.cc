// SPDX-License-Identifier: Apache-2.0
//
// See backlog.h.
#include "zraft/http/backlog.h"

#include <algorithm>
#include <utility>

namespace zraft::http {
namespace {

// To save copying, up to this many bytes may stay at the front of the buffer after they were sent.
constexpr std::size_t kept_bytes_max = std::size_t{64} << 10;
constexpr std::size_t kept_capacity_max = std::size_t{4} << 10;  // capacity that an empty backlog may keep

}  // namespace

void Backlog::add(Piece piece) {
  if (!tail_.empty()) {
    Piece copied = piece_of(std::exchange(tail_, {}));
    copied.bytes.remove_prefix(std::exchange(sent_, 0));
    copied_before_tail_ += copied.bytes.size();
    parts_.push_back({.piece = std::move(copied)});
  }
  shared_bytes_ += piece.bytes.size();
  parts_.push_back({.piece = std::move(piece), .is_shared = true});
}

void Backlog::move_to(Bytes& out, std::size_t size) {
  for (; !parts_.empty(); parts_.pop_front()) {
    Part& first = parts_.front();
    const std::size_t moved = std::min(size, first.piece.bytes.size());
    out += first.piece.bytes.substr(0, moved);
    first.piece.bytes.remove_prefix(moved);
    (first.is_shared ? shared_bytes_ : copied_before_tail_) -= moved;
    size -= moved;
    if (!first.piece.bytes.empty()) return;
  }
  out.append(tail_, sent_, size);
  sent_ += size;
  if (sent_ == tail_.size()) {
    tail_.clear();
    // Swap to free the buffer, because assigning an empty string would keep its capacity.
    if (tail_.capacity() > kept_capacity_max) Bytes().swap(tail_);
    sent_ = 0;
  } else if (sent_ > kept_bytes_max && sent_ > tail_.size() / 2) {
    tail_.substr(std::exchange(sent_, 0)).swap(tail_);
  }
}

}  // namespace zraft::http
