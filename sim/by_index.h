// SPDX-License-Identifier: Apache-2.0
//
// One value for each index of a log, in order.
#pragma once

#include <utility>
#include <vector>

#include "zraft/raft/numbers.h"

namespace zraft::sim {

template <class T>
class ByIndex {
 public:
  // Starts with one value, at the index `base` (0 by default). `base` is the index before the log's first entry.
  ByIndex() : ByIndex(raft::Index{}) {}
  explicit ByIndex(raft::Index base, T value = {}) : base_(base), values_{std::move(value)} {}

  [[nodiscard]] raft::Index base() const { return base_; }
  [[nodiscard]] raft::Index last() const { return base_ + (values_.size() - 1); }
  [[nodiscard]] bool has(raft::Index index) const { return base_ <= index && index <= last(); }
  // Requires: has(index).
  const T& operator[](raft::Index index) const { return values_[index - base_]; }
  T& operator[](raft::Index index) { return values_[index - base_]; }
  [[nodiscard]] const T& back() const { return values_.back(); }

  void push_back(T value) { values_.push_back(std::move(value)); }
  // Requires: base() < last().
  void pop_back() { values_.pop_back(); }
  // Removes all values after `index`. Requires: has(index).
  void cut_after(raft::Index index) { values_.resize(index - base_ + 1); }

 private:
  raft::Index base_;
  std::vector<T> values_;
};

}  // namespace zraft::sim
