// SPDX-License-Identifier: Apache-2.0
//
// See go_values.h.
#include "server/etcd_flags/go_values.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <cmath>
#include <string>
#include <utility>

namespace zraft::server::etcd_flags {
namespace {

// Removes a leading sign from the text. Returns true if the sign was a minus.
bool take_sign(std::string_view& text) {
  const bool is_negative = text.starts_with('-');
  if (is_negative || text.starts_with('+')) text.remove_prefix(1);
  return is_negative;
}

int take_base(std::string_view& text) {
  if (text.size() < 2 || text.front() != '0') return 10;
  const std::size_t letter = std::string_view("xXoObB").find(text[1]);
  if (letter == std::string_view::npos) return 8;
  text.remove_prefix(2);
  return std::array{16, 8, 2}.at(letter / 2);
}

}  // namespace

std::string lowered(std::string text) {
  for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

std::optional<bool> parse_boolean(std::string_view text) {
  for (const std::string_view word : {"1", "t", "T", "true", "TRUE", "True"}) {
    if (text == word) return true;
  }
  for (const std::string_view word : {"0", "f", "F", "false", "FALSE", "False"}) {
    if (text == word) return false;
  }
  return std::nullopt;
}

// Clamps a number above INT64_MAX: unsigned flags allow such numbers, and they always mean "no limit".
std::optional<std::int64_t> parse_integer(std::string_view text) {
  const bool is_negative = take_sign(text);
  const int base = take_base(text);
  std::string digits(text);
  std::erase(digits, '_');
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number, base);
  if (error != std::errc() || end != digits.data() + digits.size()) return std::nullopt;
  const auto size = static_cast<std::int64_t>(std::min<std::uint64_t>(number, INT64_MAX));
  return is_negative ? -size : size;
}

std::optional<Duration> parse_duration(std::string_view text) {
  using Unit = std::pair<std::string_view, double>;
  constexpr std::array<Unit, 8> units{{{"ns", 1},
                                       {"us", 1e3},
                                       {"\u00b5s", 1e3},
                                       {"\u03bcs", 1e3},
                                       {"ms", 1e6},
                                       {"s", 1e9},
                                       {"m", 60e9},
                                       {"h", 3600e9}}};
  constexpr std::string_view of_numbers = "0123456789.";
  constexpr double ns_max = 9e18;
  const bool is_negative = take_sign(text);
  if (text == "0") return Duration{};
  if (text.empty()) return std::nullopt;
  double ns = 0;
  while (!text.empty()) {
    const std::string_view digits = text.substr(0, text.find_first_not_of(of_numbers));
    text.remove_prefix(digits.size());
    const std::string_view name = text.substr(0, text.find_first_of(of_numbers));
    text.remove_prefix(name.size());
    double number = 0;
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
    const auto* const unit = std::ranges::find(units, name, &Unit::first);
    if (error != std::errc() || end != digits.data() + digits.size() || unit == units.end()) return std::nullopt;
    ns += number * unit->second;
  }
  if (ns > ns_max) return std::nullopt;
  return Duration::nanoseconds(std::llround(is_negative ? -ns : ns));
}

}  // namespace zraft::server::etcd_flags
