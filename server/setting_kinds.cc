// SPDX-License-Identifier: Apache-2.0
//
// See setting_kinds.h.
#include "server/setting_kinds.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

namespace zraft::server {

std::string toml_string(std::string_view text) {
  static constexpr char digits[] = "0123456789ABCDEF";
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += {'\\', c};
    } else if (byte < 0x20 || byte == 0x7f) {
      out += {'\\', 'u', '0', '0', digits[byte >> 4], digits[byte & 15]};
    } else {
      out += c;
    }
  }
  return out + '"';
}

std::string show_bytes(std::size_t size) {
  for (const auto& [shift, letter] : {std::pair{30, 'G'}, {20, 'M'}, {10, 'K'}}) {
    const std::size_t units = size >> shift;
    if (units != 0 && units << shift == size) return toml_string(std::to_string(units) + letter);
  }
  return std::to_string(size);
}

Result<std::int64_t> parse_number(std::string_view text, std::int64_t least, std::int64_t most) {
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error == std::errc() && end == text.data() + text.size() && value >= least && value <= most) return value;
  return fail(Code::bad_request, "invalid value \"" + std::string(text) + "\": use a whole number from " +
                                     std::to_string(least) + " to " + std::to_string(most));
}

Result<std::int64_t> parse_time(std::string_view text, std::int64_t unit_ms, std::int64_t least, std::int64_t most) {
  constexpr Choice<std::int64_t> units[] = {
      {"ms", 1}, {"s", 1'000}, {"m", 60'000}, {"h", hour_ms}, {"d", 24 * hour_ms}};
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789."));
  const auto* unit = std::ranges::find(units, text.substr(digits.size()), &Choice<std::int64_t>::name);
  double number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (unit != std::end(units) && error == std::errc() && end == digits.data() + digits.size()) {
    const std::int64_t ms = std::llround(std::min(number * static_cast<double>(unit->value), 1e18));
    if (ms % unit_ms == 0 && ms / unit_ms >= least && ms / unit_ms <= most) return ms / unit_ms;
  }
  return parse_number(text, least, most);
}

Setting setting(const Words& words, Setting::Kind kind) {
  return {words.name, words.takes, words.brief, words.more, kind, nullptr, nullptr};
}

}  // namespace zraft::server
