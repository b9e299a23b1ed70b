// SPDX-License-Identifier: Apache-2.0
//
// See base64.h.
#include "zraft/etcd/messages/base64.h"

#include <array>
#include <cstdint>
#include <string_view>

namespace zraft::etcd {
namespace {

// Maps each digit of both base64 alphabets to its value, and every other byte to -1.
constexpr auto base64_values = [] {
  constexpr std::string_view digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::array<int, 256> values{};
  values.fill(-1);
  for (std::size_t at = 0; at < digits.size(); ++at)
    values[static_cast<std::uint8_t>(digits[at])] = static_cast<int>(at);
  values['-'] = values['+'];
  values['_'] = values['/'];
  return values;
}();

}  // namespace

std::string url_base64(BytesView bytes) {
  constexpr std::string_view digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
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

}  // namespace zraft::etcd
