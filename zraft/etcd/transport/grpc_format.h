// SPDX-License-Identifier: Apache-2.0
//
// The format of gRPC above HTTP/2. A message in the body:
//
//   offset  0           1                   5
//           compressed  length, big-endian  the message
//
// gRPC messages are independent of HTTP/2 frames: a message can span frames, and a frame can hold several messages.
#pragma once

#include <cstddef>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "zraft/base/bytes.h"
#include "zraft/base/time.h"
#include "zraft/etcd/transport/call.h"

namespace zraft::etcd {

class MessageReader {
 public:
  explicit MessageReader(std::size_t size_max) : size_max_(size_max) {}

  // Takes the request's header grpc-encoding. Without a known encoding, messages must not be compressed.
  void set_encoding(std::string_view name);

  // Consumes bytes from the front of `input`. Returns a message, or nullopt if more input is needed. The view is valid
  // until the next call, and only as long as the input is. A message that arrives in one piece is not copied. Errors:
  // unimplemented (unknown compression), resource_exhausted (too large, before or after decompression), internal
  // (cannot be decompressed). After an error, the reader must not be used again.
  [[nodiscard]] std::expected<std::optional<BytesView>, Status> take(BytesView& input);

  // Returns the bytes buffered for an incomplete message.
  [[nodiscard]] std::size_t memory() const { return buffer_.size(); }

 private:
  [[nodiscard]] std::expected<std::optional<BytesView>, Status> take_as_sent(BytesView& input);
  [[nodiscard]] std::expected<std::size_t, Status> length_of(BytesView prefix);
  [[nodiscard]] std::expected<std::optional<BytesView>, Status> decompress(BytesView message);

  const std::size_t size_max_;
  Bytes buffer_;        // an incomplete message with its prefix
  Bytes decompressed_;  // the message that take() has last returned, if it was compressed
  bool is_complete_ = false;
  bool can_decompress_ = false;
  bool is_compressed_ = false;  // the current message is compressed
};

// Returns the message length from the gRPC prefix at the start of `input`, or nullopt if the prefix is incomplete.
[[nodiscard]] std::optional<std::size_t> announced_length(BytesView input);

// The value of the header grpc-accept-encoding.
constexpr std::string_view known_encodings = "identity,deflate,gzip";

// Both functions append the gRPC prefix for a message of `length` bytes. append_message() also appends the message.
// Requires: length <= answer_bytes_max, and for append_message(), length == message.ByteSizeLong().
void append_prefix(Bytes& out, std::size_t length);
void append_message(Bytes& out, const google::protobuf::Message& message, std::size_t length);

// Parses the header grpc-timeout: at most 8 digits and a unit, such as "500m" for half a second.
[[nodiscard]] std::optional<Duration> parse_timeout(std::string_view text);
// Encodes a text for the trailer grpc-message, which allows only printable ASCII.
[[nodiscard]] std::string percent_encode(std::string_view text);
// The value of the trailer grpc-status.
[[nodiscard]] std::string_view number_of(Status::Code code);

}  // namespace zraft::etcd
