// SPDX-License-Identifier: Apache-2.0
//
// The bytes of an answer that are not sent yet. They consist of copied bytes, and of pieces shared with other answers.
// A piece is copied only as the socket accepts it, and is released with its last byte. Without pieces, a backlog is one
// string.
#pragma once

#include <cstddef>
#include <list>

#include "zraft/base/bytes.h"
#include "zraft/base/piece.h"

namespace zraft::http {

class Backlog {
 public:
  // Returns the buffer at the end of the backlog. The caller may only append to it.
  [[nodiscard]] Bytes& tail() { return tail_; }
  void add(Piece piece);
  // Moves the first bytes to the end of `out`. Requires: size <= this->size().
  void move_to(Bytes& out, std::size_t size);

  [[nodiscard]] std::size_t size() const { return shared_bytes_ + copied_bytes(); }
  [[nodiscard]] bool is_empty() const { return size() == 0; }
  // The part of size() that is not shared with other answers. Whoever creates a shared Piece accounts for its memory.
  [[nodiscard]] std::size_t copied_bytes() const { return copied_before_tail_ + tail_.size() - sent_; }

 private:
  struct Part {
    Piece piece;
    bool is_shared = false;
  };

  // The bytes that precede `tail_`. A list, because even an empty deque would allocate memory.
  std::list<Part> parts_;
  Bytes tail_;
  std::size_t sent_ = 0;  // bytes already sent from the front of the tail
  std::size_t shared_bytes_ = 0;
  std::size_t copied_before_tail_ = 0;
};

}  // namespace zraft::http
