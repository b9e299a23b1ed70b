// SPDX-License-Identifier: Apache-2.0
//
// A queue for many elements, which can also be truncated at its end. Elements are stored in pieces of 512, so growing
// never moves many of them. Unlike a std::deque, a short queue uses little memory: its only piece grows like a vector.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "zraft/base/queue.h"

namespace zraft {

template <class T>
class LongQueue {
 public:
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::size_t size() const { return size_; }
  // Requires, for all functions below: the element exists.
  [[nodiscard]] const T& operator[](std::size_t at) const {
    return pieces_[(head_ + at) / piece][(head_ + at) % piece];
  }
  [[nodiscard]] T& front() { return pieces_.front()[head_]; }
  [[nodiscard]] const T& front() const { return (*this)[0]; }
  [[nodiscard]] const T& back() const { return pieces_.back().back(); }

  template <class Item>
  void push_back(Item&& item) {
    if (pieces_.empty() || pieces_.back().size() == piece) {
      pieces_.push_back({});
      if (pieces_.size() > 1) pieces_.back().reserve(piece);
    }
    pieces_.back().push_back(std::forward<Item>(item));
    ++size_;
  }
  void pop_front(std::size_t count = 1) {
    if ((size_ -= count) == 0) return clear();
    const std::size_t end = head_ + count;
    pieces_.pop_front(end / piece);
    if (end >= piece) head_ = 0;
    for (; head_ < end % piece; ++head_) pieces_.front()[head_] = T{};  // release its resources now
  }
  void pop_back() {
    if (--size_ == 0) return clear();
    pieces_.back().pop_back();
    if (pieces_.back().empty()) pieces_.pop_back();
  }
  void clear() {
    pieces_.clear();
    head_ = size_ = 0;
  }

 private:
  static constexpr std::size_t piece = 512;

  Queue<std::vector<T>> pieces_;  // all but the last are full; none is empty
  std::size_t head_ = 0;          // number of elements removed from the first piece
  std::size_t size_ = 0;
};

}  // namespace zraft
