// SPDX-License-Identifier: Apache-2.0
//
// See base64.h.
#include "zraft/base/base64.h"

#include <array>
#include <cstdint>
#include <string_view>

namespace zraft {
namespace {

constexpr std::string_view base64_digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view url_base64_digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

// Maps each digit of both alphabets to its value, and every other byte to -1.
constexpr auto base64_values = [] {
  std::array<int, 256> values{};
  values.fill(-1);
  for (const std::string_view digits : {base64_digits, url_base64_digits}) {
    for (std::size_t at = 0; at < digits.size(); ++at)
      values[static_cast<std::uint8_t>(digits[at])] = static_cast<int>(at);
  }
  return values;
}();

std::string without_padding(BytesView bytes, std::string_view digits) {
  std::string text;
  std::uint32_t bits = 0;
  int count = 0;
  for (const char byte : bytes) {
    bits = bits << 8 | static_cast<std::uint8_t>(byte);
    for (count += 8; count >= 6; count -= 6) text += digits[bits >> (count - 6) & 63];
  }
  if (count > 0) text += digits[bits << (6 - count) & 63];
  return text;
}

}  // namespace

std::string encode_base64(BytesView bytes) {
  std::string text = without_padding(bytes, base64_digits);
  text.resize((text.size() + 3) / 4 * 4, '=');
  return text;
}

std::string url_base64(BytesView bytes) { return without_padding(bytes, url_base64_digits); }

std::optional<Bytes> decode_base64(std::string text) {
  std::erase_if(text, [](char each) { return each == '\r' || each == '\n'; });
  if (text.size() % 4 == 0 && text.ends_with('=')) text.resize(text.size() - (text.ends_with("==") ? 2 : 1));
  const bool is_mixed = (text.contains('-') || text.contains('_')) && (text.contains('+') || text.contains('/'));
  if (is_mixed || text.size() % 4 == 1) return std::nullopt;
  Bytes bytes;
  bytes.reserve(text.size() / 4 * 3 + 2);
  std::uint32_t bits = 0;
  int count = 0;
  for (const char digit : text) {
    const int value = base64_values[static_cast<std::uint8_t>(digit)];
    if (value < 0) return std::nullopt;
    bits = bits << 6 | static_cast<std::uint32_t>(value);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes += static_cast<char>(bits >> count);
  }
  return bytes;
}

}  // namespace zraft
