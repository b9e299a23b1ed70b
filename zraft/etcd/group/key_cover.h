// SPDX-License-Identifier: Apache-2.0
//
// A short list of ranges that contains all keys of many ranges. The feed of the WatchHub reads only the changes of
// these keys. When the list is full, the two closest ranges are joined, so the cover may contain other keys too.
//
//   add /a/1, /a/2, /b/...  ->  {/a/1} {/a/2} [/b/, /b0)
//   with ranges_max = 2     ->  [/a/1, /a/2] [/b/, /b0)
#pragma once

#include <cstddef>
#include <vector>

#include "zraft/kv/key_range.h"

namespace zraft::etcd {

class KeyCover {
 public:
  // Requires: ranges_max is at least 1.
  explicit KeyCover(std::size_t ranges_max = 64) : ranges_max_(ranges_max) {}

  // Returns false if the cover had all these keys already.
  bool add(const kv::KeyRange& keys);
  // Returns an upper bound of the bytes by which add(keys) enlarges the encoded form of ranges().
  [[nodiscard]] static std::size_t bytes_for(const kv::KeyRange& keys);
  // The ranges ascend, do not overlap, and each has an end.
  [[nodiscard]] const std::vector<kv::KeyRange>& ranges() const { return ranges_; }

 private:
  void join_closest();

  std::size_t ranges_max_;
  std::vector<kv::KeyRange> ranges_;
};

}  // namespace zraft::etcd
