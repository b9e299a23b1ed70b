// SPDX-License-Identifier: Apache-2.0
//
// A range of keys, in the representation of etcd's API.
#pragma once

#include "zraft/base/bytes.h"

namespace zraft::kv {

constexpr BytesView no_end{"\0", 1};

// The keys in [key, end). If `end` is empty, the range is the single key `key`. If `end` is `no_end`, the range has no
// upper bound.
struct KeyRange {
  Bytes key = {};
  Bytes end = {};

  [[nodiscard]] static KeyRange of_prefix(BytesView prefix);
  [[nodiscard]] bool contains(BytesView any) const {
    return end.empty() ? any == key : any >= key && (end == no_end || any < end);
  }
  // Returns a prefix that all keys of the range share.
  [[nodiscard]] BytesView common_start() const;
  static void list(auto& self, auto& fields) { fields(self.key, self.end); }
  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

}  // namespace zraft::kv
