// SPDX-License-Identifier: Apache-2.0
//
// A range of keys, written as etcd writes it.
#pragma once

#include "zraft/base/bytes.h"

namespace zraft::kv {

constexpr BytesView no_end{"\0", 1};

// The keys from `key` on and before `end`. An empty `end`: only `key`. `no_end`: all keys from `key` on.
struct KeyRange {
  Bytes key = {};
  Bytes end = {};

  [[nodiscard]] static KeyRange of_prefix(BytesView prefix);
  [[nodiscard]] bool contains(BytesView any) const {
    return end.empty() ? any == key : any >= key && (end == no_end || any < end);
  }
  // All keys of the range begin with these bytes.
  [[nodiscard]] BytesView common_start() const;
  static void list(auto& self, auto& fields) { fields(self.key, self.end); }
  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

}  // namespace zraft::kv
