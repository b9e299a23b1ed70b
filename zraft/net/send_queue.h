// SPDX-License-Identifier: Apache-2.0
//
// The data that a connection still has to write: frames in memory, parts of files, which are always at the end of their
// frame, and bytes without a frame. Small pieces are copied into one buffer, because the kernel takes longer for each
// piece than a copy does. Large ones and files are shared, and released when their last byte is written.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <variant>

#include "zraft/net/frame.h"

namespace zraft::net {

class SendQueue {
 public:
  static constexpr std::size_t copied_max = 1024;  // of a piece

  // The rest of a file that must be sent next.
  struct FileBytes {
    node::SendableFile* file = nullptr;
    std::uint64_t offset = 0;
    std::size_t length = 0;
  };

  void push(node::FrameKind kind, Pieces body);
  void push(Bytes bytes);  // as they are. Requires: they are not empty
  void push_file(node::FrameKind kind, Bytes head, node::FilePart part);

  // Fills `out` with the next pieces in memory, in order, up to the next file. Returns their number. The views are
  // valid until the next push or consume.
  [[nodiscard]] std::size_t gather(std::span<BytesView> out) const;
  // Returns nothing if bytes in memory come next.
  [[nodiscard]] std::optional<FileBytes> next_file() const;

  // Removes the first `size` bytes, which were written. Requires: size <= bytes().
  void consume(std::size_t size);

  [[nodiscard]] bool is_empty() const { return bytes_ == 0; }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  using Part = std::variant<Bytes, Piece, node::FilePart>;  // none is empty

  void copy(BytesView bytes, std::size_t following = 0);  // `following`: bytes that are copied next
  [[nodiscard]] static BytesView bytes_of(const Part& part);  // empty: it is a file

  std::deque<Part> parts_;
  std::size_t offset_ = 0;  // of the next byte in the first part
  std::size_t bytes_ = 0;
};

}  // namespace zraft::net
