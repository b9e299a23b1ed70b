// SPDX-License-Identifier: Apache-2.0
//
// SHA-256, the checksum at the end of etcd's snapshot files.
#pragma once

#include <memory>

#include "zraft/base/bytes.h"

namespace zraft::etcd {

class Sha256 {
 public:
  Sha256();
  ~Sha256();
  Sha256(const Sha256&) = delete;
  Sha256& operator=(const Sha256&) = delete;

  void add(BytesView bytes);
  [[nodiscard]] Bytes end();  // returns the hash of all added bytes; must be the last call

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace zraft::etcd
