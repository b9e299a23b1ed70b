// SPDX-License-Identifier: Apache-2.0
//
// See compression.h.
#include "zraft/http/compression.h"

#include <brotli/decode.h>
#include <zlib.h>

#include <array>
#include <cstdint>
#include <memory>

namespace zraft::http {
namespace {

constexpr std::size_t part_size = std::size_t{16} << 10;
using Part = std::array<char, part_size>;
using Hold = std::function<bool(std::size_t)>;

std::optional<Bytes> inflate_all(BytesView body, const Hold& hold) {
  constexpr int either_format = MAX_WBITS + 32;  // accepts gzip and zlib, which HTTP calls deflate
  z_stream stream{};
  if (inflateInit2(&stream, either_format) != Z_OK) return std::nullopt;
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> end(&stream, inflateEnd);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(body.data()));  // zlib only reads the input
  stream.avail_in = static_cast<uInt>(body.size());
  Bytes out;
  Part part;
  for (;;) {
    stream.next_out = reinterpret_cast<Bytef*>(part.data());
    stream.avail_out = part_size;
    const int state = inflate(&stream, Z_NO_FLUSH);
    const std::size_t size = part_size - stream.avail_out;
    if ((state != Z_OK && state != Z_STREAM_END) || !hold(size)) return std::nullopt;
    out.append(part.data(), size);
    if (state == Z_STREAM_END) return stream.avail_in == 0 ? std::optional(std::move(out)) : std::nullopt;
  }
}

std::optional<Bytes> decode_brotli(BytesView body, const Hold& hold) {
  const std::unique_ptr<BrotliDecoderState, decltype(&BrotliDecoderDestroyInstance)> decoder(
      BrotliDecoderCreateInstance(nullptr, nullptr, nullptr), BrotliDecoderDestroyInstance);
  if (!decoder) return std::nullopt;
  const auto* next_in = reinterpret_cast<const std::uint8_t*>(body.data());
  std::size_t left = body.size();
  Bytes out;
  Part part;
  for (;;) {
    auto* next_out = reinterpret_cast<std::uint8_t*>(part.data());
    std::size_t free_bytes = part_size;
    const auto state = BrotliDecoderDecompressStream(decoder.get(), &left, &next_in, &free_bytes, &next_out, nullptr);
    const bool is_end = state == BROTLI_DECODER_RESULT_SUCCESS;
    if ((!is_end && state != BROTLI_DECODER_RESULT_NEEDS_MORE_OUTPUT) || !hold(part_size - free_bytes))
      return std::nullopt;
    out.append(part.data(), part_size - free_bytes);
    if (is_end) return left == 0 ? std::optional(std::move(out)) : std::nullopt;
  }
}

}  // namespace

bool is_known_coding(std::string_view coding) { return coding == "gzip" || coding == "deflate" || coding == "br"; }

std::optional<Bytes> decompress(BytesView body, std::string_view coding, const Hold& hold) {
  return coding == "br" ? decode_brotli(body, hold) : inflate_all(body, hold);
}

Bytes gzip(BytesView body) {
  constexpr int with_header = MAX_WBITS + 16;
  constexpr int memory_level = 8;  // the default of zlib
  z_stream stream{};
  if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, with_header, memory_level, Z_DEFAULT_STRATEGY) != Z_OK) return {};
  Bytes out(deflateBound(&stream, body.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(body.data()));  // zlib only reads the input
  stream.avail_in = static_cast<uInt>(body.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  out.resize(deflate(&stream, Z_FINISH) == Z_STREAM_END ? stream.total_out : 0);
  deflateEnd(&stream);
  return out;
}

}  // namespace zraft::http
