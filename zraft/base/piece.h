// SPDX-License-Identifier: Apache-2.0
//
// Bytes to write, gathered from several buffers without copying. Each piece keeps its buffer alive.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "zraft/base/bytes.h"

namespace zraft {

struct Piece {
  std::shared_ptr<const void> owner;
  BytesView bytes;
};

using Pieces = std::vector<Piece>;

[[nodiscard]] inline Piece piece_of(Bytes bytes) {
  auto owner = std::make_shared<const Bytes>(std::move(bytes));
  const BytesView view = *owner;
  return {std::move(owner), view};
}

// Lets `bytes` grow by `more`, if these follow them directly. Requires: both are in one buffer.
[[nodiscard]] inline bool extend(BytesView& bytes, BytesView more) {
  if (bytes.data() + bytes.size() != more.data()) return false;
  bytes = {bytes.data(), bytes.size() + more.size()};
  return true;
}

// Adds bytes of `owner`. If they continue the last piece, that one grows, so records of one buffer need one piece.
inline void append_to(Pieces& pieces, const std::shared_ptr<const void>& owner, BytesView bytes) {
  if (pieces.empty() || pieces.back().owner != owner || !extend(pieces.back().bytes, bytes)) {
    pieces.push_back({owner, bytes});
  }
}

[[nodiscard]] inline std::size_t size_of(const Pieces& pieces) {
  std::size_t size = 0;
  for (const Piece& piece : pieces) size += piece.bytes.size();
  return size;
}

}  // namespace zraft
