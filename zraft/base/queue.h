// SPDX-License-Identifier: Apache-2.0
//
// A FIFO queue that uses no memory while it is empty. A std::deque allocates half a kilobyte even then, and ten
// thousand idle groups have several queues each. The elements are contiguous. Removed elements are erased once they
// make up half of the vector, so each operation takes amortized constant time.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

namespace zraft {

template <class T>
class Queue {
 public:
  [[nodiscard]] bool empty() const { return head_ == items_.size(); }
  [[nodiscard]] std::size_t size() const { return items_.size() - head_; }
  // Requires, for all functions below: the element exists.
  [[nodiscard]] T& front() { return items_[head_]; }
  [[nodiscard]] const T& front() const { return items_[head_]; }
  [[nodiscard]] T& back() { return items_.back(); }
  [[nodiscard]] const T& back() const { return items_.back(); }
  [[nodiscard]] T& operator[](std::size_t at) { return items_[head_ + at]; }
  [[nodiscard]] const T& operator[](std::size_t at) const { return items_[head_ + at]; }

  void push_back(T item) { items_.push_back(std::move(item)); }
  template <class... Args>
  void emplace_back(Args&&... args) {
    items_.emplace_back(std::forward<Args>(args)...);
  }
  void append(std::vector<T> items) {
    if (!empty()) {
      for (T& item : items) items_.push_back(std::move(item));
    } else if (!items.empty()) {
      items_ = std::move(items);
    }
  }
  void pop_front(std::size_t count = 1) {
    if (count == size()) return clear();
    for (; count > 0; --count) items_[head_++] = T{};  // release its resources now
    if (head_ * 2 < items_.size()) return;
    items_.erase(items_.begin(), items_.begin() + static_cast<std::ptrdiff_t>(head_));
    head_ = 0;
  }
  void pop_back() {
    items_.pop_back();
    if (empty()) clear();
  }
  void clear() {
    items_ = std::vector<T>();
    head_ = 0;
  }

  [[nodiscard]] auto begin() { return items_.begin() + static_cast<std::ptrdiff_t>(head_); }
  [[nodiscard]] auto end() { return items_.end(); }
  [[nodiscard]] auto begin() const { return items_.begin() + static_cast<std::ptrdiff_t>(head_); }
  [[nodiscard]] auto end() const { return items_.end(); }

 private:
  std::vector<T> items_;
  std::size_t head_ = 0;
};

}  // namespace zraft
