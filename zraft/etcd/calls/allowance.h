// SPDX-License-Identifier: Apache-2.0
//
// Limits something that all clients of a node can make grow. A share counts until it is destroyed, so it also counts
// while work goes on for a client that has left. For one thread.
#pragma once

#include <cstddef>
#include <memory>

namespace zraft::etcd {

class Allowance {
 public:
  using Share = std::shared_ptr<const void>;

  // Copies refer to the same allowance.
  explicit Allowance(std::size_t amount) : left_(std::make_shared<std::size_t>(amount)) {}

  // Null: not so much is left.
  [[nodiscard]] Share take(std::size_t amount) const {
    if (*left_ < amount) return nullptr;
    *left_ -= amount;
    return {left_.get(), [left = left_, amount](const void*) { *left += amount; }};
  }

 private:
  std::shared_ptr<std::size_t> left_;
};

}  // namespace zraft::etcd
