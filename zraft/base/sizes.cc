// SPDX-License-Identifier: Apache-2.0
//
// See sizes.h.
#include "zraft/base/sizes.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>

namespace zraft {
namespace {

// Returns the number of bytes that a suffix such as "K" or "GiB" stands for, or 0 if the suffix is invalid.
std::size_t unit_of(std::string_view suffix) {
  if (suffix.size() > 1 && suffix.front() == ' ') suffix.remove_prefix(1);
  if (suffix.ends_with('B') || suffix.ends_with('b')) suffix.remove_suffix(1);
  if (suffix.empty()) return 1;
  const std::size_t letter = std::string_view("KkMmGgTtPpEe").find(suffix.front());
  suffix.remove_prefix(1);
  if (letter == std::string_view::npos || !(suffix.empty() || suffix == "i" || suffix == "I")) return 0;
  return std::size_t{1024} << (letter / 2 * 10);
}

// Parses a decimal point followed by digits, such as ".5". libc++ 19 has no std::from_chars for a double.
std::optional<double> fraction_of(std::string_view text) {
  if (text.size() < 2 || text.rfind('.') != 0) return std::nullopt;
  double numerator = 0;
  double denominator = 1;
  for (const char digit : text.substr(1, std::numeric_limits<std::uint64_t>::digits10)) {
    numerator = numerator * 10 + (digit - '0');
    denominator *= 10;
  }
  return numerator / denominator;
}

}  // namespace

Result<std::size_t> parse_bytes(std::string_view text) {
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789."));
  const std::size_t unit = unit_of(text.substr(digits.size()));
  const char* const last = digits.data() + digits.size();
  std::size_t number = 0;
  const auto [point, error] = std::from_chars(digits.data(), last, number);
  const std::optional<double> fraction = point == last ? 0.0 : fraction_of({point, last});
  const bool is_number = error == std::errc() && fraction && (point == last || unit > 1);
  if (is_number && unit > 0 && number <= std::size_t{std::numeric_limits<std::int64_t>::max()} / unit) {
    return number * unit + std::min(static_cast<std::size_t>(*fraction * static_cast<double>(unit)), unit - 1);
  }
  return fail(Code::bad_request,
              "invalid size \"" + std::string(text) + "\": use a number of bytes, or a number with K, M or G");
}

}  // namespace zraft
