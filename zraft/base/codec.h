// SPDX-License-Identifier: Apache-2.0
//
// The encoding used on disk and on the wire: little-endian fixed-width integers, and byte strings with a 32-bit
// length prefix. The Decoder accepts any input and never reads past its end. After a failure all reads return zero
// or empty, so it is enough to check `ok()` once, at the end.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <type_traits>
#include <variant>

#include "zraft/base/bytes.h"

namespace zraft {

// Converts an integer from the byte order of this machine to that of the encoding, or back.
template <class T>
constexpr T little_endian(T v) {
  if constexpr (std::endian::native == std::endian::little) return v;
  T swapped = 0;
  for (std::size_t i = 0; i < sizeof(T); ++i) swapped = static_cast<T>(swapped << 8 | (v >> (8 * i) & 0xff));
  return swapped;
}

class Encoder {
 public:
  // Appends to `out`, which must outlive the encoder.
  explicit Encoder(Bytes& out) : out_(out) {}

  // Appends an integer, with the number of bits in the name of the function.
  void u8(std::uint8_t v) { number(v); }
  void u16(std::uint16_t v) { number(v); }
  void u32(std::uint32_t v) { number(v); }
  void u64(std::uint64_t v) { number(v); }
  void i64(std::int64_t v) { number(static_cast<std::uint64_t>(v)); }
  // Appends one byte, 0 or 1.
  void boolean(bool v) { u8(v ? 1 : 0); }
  // Appends bytes without their length.
  void raw(BytesView v) { out_.append(v); }
  // Appends the length and the bytes. Requires: v is shorter than 4 GiB. All callers have a much smaller limit.
  void bytes(BytesView v) {
    u32(static_cast<std::uint32_t>(v.size()));
    raw(v);
  }
  // Returns the size of the whole output, including bytes that were there before.
  [[nodiscard]] std::size_t size() const { return out_.size(); }

 private:
  template <class T>
  void number(T v) {
    v = little_endian(v);
    out_.append(reinterpret_cast<const char*>(&v), sizeof v);
  }

  Bytes& out_;
};

// Reads what an Encoder has written.
//
//   Decoder in(bytes);
//   const std::uint32_t from = in.u32();
//   const BytesView name = in.bytes();
//   if (!in.ok()) return fail(Code::corrupt, "...");   // now `from` and `name` are valid
class Decoder {
 public:
  // Reads `in`, which must outlive the decoder and the views that it returns.
  explicit Decoder(BytesView in) : in_(in) {}

  // Reads an integer.
  std::uint8_t u8() { return number<std::uint8_t>(); }
  std::uint16_t u16() { return number<std::uint16_t>(); }
  std::uint32_t u32() { return number<std::uint32_t>(); }
  std::uint64_t u64() { return number<std::uint64_t>(); }
  std::int64_t i64() { return static_cast<std::int64_t>(number<std::uint64_t>()); }
  // Fails on values other than 0 and 1, so that each value has only one encoding.
  bool boolean() {
    const std::uint8_t v = u8();
    if (v > 1) failed_ = true;
    return v == 1;
  }
  // Reads the next `n` bytes, as a view of the input.
  BytesView raw(std::size_t n) {
    if (failed_ || in_.size() < n) {
      failed_ = true;
      return {};
    }
    const BytesView out = in_.substr(0, n);
    in_.remove_prefix(n);
    return out;
  }
  // Reads a length and that many bytes.
  BytesView bytes() { return raw(u32()); }

  // Reads the number of elements that follow, each at least `size_min` bytes long. Fails if the remaining input is
  // too short for them, so the caller can safely reserve memory for the result.
  std::size_t count(std::size_t size_min) {
    const std::uint32_t n = u32();
    if (failed_ || n > in_.size() / (size_min == 0 ? 1 : size_min)) {
      failed_ = true;
      return 0;
    }
    return n;
  }

  // Makes ok() false, for example because a value is invalid.
  void fail() { failed_ = true; }
  // True if a read has failed.
  [[nodiscard]] bool failed() const { return failed_; }
  // Returns the number of bytes that were not read yet.
  [[nodiscard]] std::size_t left() const { return in_.size(); }
  // Returns these bytes, or none after a failure.
  [[nodiscard]] BytesView rest() const { return failed_ ? BytesView{} : in_; }
  // True if every read succeeded and no input is left.
  [[nodiscard]] bool ok() const { return !failed_ && in_.empty(); }

 private:
  template <class T>
  T number() {
    const BytesView text = raw(sizeof(T));
    if (text.size() != sizeof(T)) return 0;
    T v = 0;
    std::memcpy(&v, text.data(), sizeof v);
    return little_endian(v);
  }

  BytesView in_;
  bool failed_ = false;
};

// Formats number the alternatives of a variant from 1. True if T is alternative `number` of Variant.
template <std::size_t number, class Variant, class T>
constexpr bool is_alternative = std::is_same_v<std::variant_alternative_t<number - 1, Variant>, T>;

}  // namespace zraft
