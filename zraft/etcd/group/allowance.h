// SPDX-License-Identifier: Apache-2.0
//
// A budget for a resource that all clients of a node consume. A share counts until it is destroyed, so work for a
// client that has left still counts. Not thread-safe.
#pragma once

#include <cstddef>
#include <memory>

namespace zraft::etcd {

class Allowance {
 public:
  using Share = std::shared_ptr<const void>;

  // Copies refer to the same allowance.
  explicit Allowance(std::size_t amount) : size_(amount), left_(std::make_shared<std::size_t>(amount)) {}

  [[nodiscard]] std::size_t size() const { return size_; }

  // Returns a share of `amount`, or null if less than `amount` is left.
  [[nodiscard]] Share take(std::size_t amount) const {
    if (*left_ < amount) return nullptr;
    *left_ -= amount;
    return {left_.get(), [left = left_, amount](const void*) { *left += amount; }};
  }

 private:
  std::size_t size_;
  std::shared_ptr<std::size_t> left_;
};

}  // namespace zraft::etcd
