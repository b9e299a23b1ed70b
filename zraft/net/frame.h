// SPDX-License-Identifier: Apache-2.0
//
// A frame is a header of 16 bytes and a body (docs/wire_format.md). Numbers are little-endian, checksums are CRC32C.
//
//   offset 0  u16  magic 0x465a ("ZF")       offset  8  u32  checksum of the body
//          2  u8   version of the format, 1         12  u32  checksum of bytes 0..11
//          3  u8   kind (node::FrameKind)           16       body
//          4  u32  length of the body
//
// A reader verifies the checksum of the header before it uses the length, and checks the length against the limit
// before it allocates memory.
#pragma once

#include <array>
#include <cstddef>
#include <optional>

#include "zraft/base/piece.h"
#include "zraft/base/result.h"
#include "zraft/node/network.h"

namespace zraft::net {

constexpr std::size_t frame_header_size = 16;
constexpr std::size_t frame_body_max = std::size_t{64} << 20;  // default limit

using FrameHeader = std::array<char, frame_header_size>;

// Requires: the body is shorter than 4 GiB.
[[nodiscard]] FrameHeader frame_header(node::FrameKind kind, const Pieces& body);
// For a body that consists of `head` and a part of a file. Does not read the file.
[[nodiscard]] FrameHeader frame_header(node::FrameKind kind, BytesView head, const node::FilePart& part);

struct Frame {
  node::FrameKind kind = node::FrameKind::hello;
  SharedBytes body;
};

// Extracts frames from a stream that arrives in arbitrary pieces.
class FrameReader {
 public:
  explicit FrameReader(std::size_t body_max = frame_body_max) : body_max_(body_max) {}

  // Consumes bytes from the front of `input`. Returns a frame when it is complete, or nothing when `input` is empty.
  // Memory grows with the received bytes, not with the announced length. Errors: bad_request (the other side is a
  // member of a cluster of etcd), corrupt, unsupported (another
  // format version), too_large. After an error, every call returns the same error.
  [[nodiscard]] Result<std::optional<Frame>> take(BytesView& input);

  // Whether the other side uses TLS, according to its first bytes.
  [[nodiscard]] bool is_tls() const;

  // Applies from the next frame on.
  void set_body_max(std::size_t body_max) { body_max_ = body_max; }

  [[nodiscard]] bool is_inside_frame() const { return header_size_ > 0; }
  // Returns the memory used by the incomplete frame.
  [[nodiscard]] std::size_t memory() const { return body_.capacity(); }

 private:
  [[nodiscard]] Result<> read_header();

  std::size_t body_max_;
  FrameHeader header_{};
  std::size_t header_size_ = 0;  // received bytes of the header
  node::FrameKind kind_ = node::FrameKind::hello;
  std::size_t body_size_ = 0;
  std::uint32_t checksum_ = 0;
  Bytes body_;
  std::optional<Error> failed_;
};

}  // namespace zraft::net
