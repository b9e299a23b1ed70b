// SPDX-License-Identifier: Apache-2.0
//
// See grpc_format.h.
#include "zraft/etcd/transport/grpc_format.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>

namespace zraft::etcd {
namespace {

constexpr std::size_t prefix_size = 5;

std::size_t read_length(BytesView prefix) {
  std::size_t length = 0;
  for (const char byte : prefix.substr(1, prefix_size - 1)) length = length << 8 | static_cast<std::uint8_t>(byte);
  return length;
}

void write_prefix(char* prefix, std::size_t length) {
  prefix[0] = 0;
  for (std::size_t at = 1; at < prefix_size; ++at) {
    prefix[at] = static_cast<char>(length >> (8 * (prefix_size - 1 - at)));
  }
}

}  // namespace

void MessageReader::set_encoding(std::string_view name) { can_decompress_ = name == "gzip" || name == "deflate"; }

std::expected<std::size_t, Status> MessageReader::length_of(BytesView prefix) {
  is_compressed_ = prefix[0] != 0;
  if (is_compressed_ && !can_decompress_) {
    return std::unexpected(Status{.code = Status::Code::unimplemented,
                                  .text = "grpc: the request is compressed in an unknown way; use gzip, or none"});
  }
  const std::size_t length = read_length(prefix);
  if (length <= size_max_) return length;
  return std::unexpected(Status{.code = Status::Code::resource_exhausted,
                                .text = "grpc: received message larger than max (" + std::to_string(length) + " vs. " +
                                        std::to_string(size_max_) + ")"});
}

std::expected<std::optional<BytesView>, Status> MessageReader::take(BytesView& input) {
  Bytes().swap(decompressed_);  // frees the buffer; assigning an empty string would not
  auto message = take_as_sent(input);
  if (!message || !*message || !is_compressed_) return message;
  return decompress(**message);
}

std::expected<std::optional<BytesView>, Status> MessageReader::decompress(BytesView message) {
  constexpr int either_format = MAX_WBITS + 32;  // accepts gzip, and zlib, which gRPC calls deflate
  constexpr std::size_t part_size = std::size_t{16} << 10;
  z_stream stream{};
  if (inflateInit2(&stream, either_format) != Z_OK) {
    return std::unexpected(Status{.code = Status::Code::resource_exhausted, .text = "grpc: no memory to decompress"});
  }
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(message.data()));  // zlib only reads the input
  stream.avail_in = static_cast<uInt>(message.size());
  std::array<char, part_size> part{};
  int state = Z_OK;
  while (state == Z_OK && decompressed_.size() <= size_max_) {
    stream.next_out = reinterpret_cast<Bytef*>(part.data());
    stream.avail_out = static_cast<uInt>(part.size());
    state = inflate(&stream, Z_NO_FLUSH);
    decompressed_.append(part.data(), part.size() - stream.avail_out);
  }
  const bool is_whole = state == Z_STREAM_END && stream.avail_in == 0;
  inflateEnd(&stream);
  if (decompressed_.size() > size_max_) {
    return std::unexpected(
        Status{.code = Status::Code::resource_exhausted,
               .text = "grpc: received message after decompression larger than max " + std::to_string(size_max_)});
  }
  if (is_whole) return decompressed_;
  return std::unexpected(Status{.code = Status::Code::internal, .text = "grpc: cannot decompress the request"});
}

std::expected<std::optional<BytesView>, Status> MessageReader::take_as_sent(BytesView& input) {
  if (is_complete_) {
    Bytes().swap(buffer_);  // frees the buffer; assigning an empty string would not
    is_complete_ = false;
  }
  if (buffer_.empty() && input.size() >= prefix_size) {
    const auto length = length_of(input);
    if (!length) return std::unexpected(length.error());
    if (input.size() - prefix_size >= *length) {
      const BytesView message = input.substr(prefix_size, *length);
      input.remove_prefix(prefix_size + *length);
      return message;
    }
  }
  const auto move_up_to = [&](std::size_t size) {
    const std::size_t moved = std::min(size - buffer_.size(), input.size());
    buffer_ += input.substr(0, moved);
    input.remove_prefix(moved);
    return buffer_.size() == size;
  };
  if (buffer_.size() < prefix_size && !move_up_to(prefix_size)) return std::nullopt;
  const auto length = length_of(buffer_);
  if (!length) return std::unexpected(length.error());
  if (!move_up_to(prefix_size + *length)) return std::nullopt;
  is_complete_ = true;
  return BytesView(buffer_).substr(prefix_size);
}

std::optional<std::size_t> announced_length(BytesView input) {
  return input.size() < prefix_size ? std::nullopt : std::optional(read_length(input));
}

void append_prefix(Bytes& out, std::size_t length) {
  out.append(prefix_size, '\0');
  write_prefix(&out[out.size() - prefix_size], length);
}

void append_message(Bytes& out, const google::protobuf::Message& message, std::size_t length) {
  const std::size_t before = out.size();
  // Unlike resize(), this does not fill the memory first.
  out.resize_and_overwrite(before + prefix_size + length, [&](char* data, std::size_t /*capacity*/) {
    char* const prefix = data + before;
    write_prefix(prefix, length);
    static_cast<void>(message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(prefix + prefix_size)));
    return before + prefix_size + length;
  });
}

std::optional<Duration> parse_timeout(std::string_view text) {
  constexpr std::size_t digits_max = 8;
  if (text.size() < 2 || text.size() > digits_max + 1) return std::nullopt;
  std::int64_t number = 0;
  const std::string_view digits = text.substr(0, text.size() - 1);
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error != std::errc{} || end != digits.data() + digits.size() || number < 0) return std::nullopt;
  switch (text.back()) {
    case 'H': return Duration::seconds(number * 3600);
    case 'M': return Duration::seconds(number * 60);
    case 'S': return Duration::seconds(number);
    case 'm': return Duration::milliseconds(number);
    case 'u': return Duration::microseconds(number);
    case 'n': return Duration::nanoseconds(number);
    default: return std::nullopt;
  }
}

std::string percent_encode(std::string_view text) {
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string encoded;
  encoded.reserve(text.size());
  for (const char each : text) {
    if (each >= ' ' && each <= '~' && each != '%') {
      encoded += each;
    } else {
      const auto byte = static_cast<std::uint8_t>(each);
      encoded += {'%', digits[byte >> 4], digits[byte & 15]};
    }
  }
  return encoded;
}

std::string_view number_of(Status::Code code) {
  constexpr std::array<std::string_view, 17> numbers = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                                        "9", "10", "11", "12", "13", "14", "15", "16"};
  const auto index = static_cast<std::size_t>(code);
  return index < numbers.size() ? numbers[index] : "2";
}

}  // namespace zraft::etcd
