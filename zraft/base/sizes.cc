// SPDX-License-Identifier: Apache-2.0
//
// See sizes.h.
#include "zraft/base/sizes.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <limits>
#include <string>

namespace zraft {
namespace {

// Returns 0 if it is no unit.
std::size_t unit_of(std::string_view suffix) {
  if (suffix.size() > 1 && suffix.front() == ' ') suffix.remove_prefix(1);
  if (suffix.ends_with('B') || suffix.ends_with('b')) suffix.remove_suffix(1);
  if (suffix.empty()) return 1;
  const std::size_t letter = std::string_view("KkMmGgTtPpEe").find(suffix.front());
  suffix.remove_prefix(1);
  if (letter == std::string_view::npos || !(suffix.empty() || suffix == "i" || suffix == "I")) return 0;
  return std::size_t{1024} << (letter / 2 * 10);
}

}  // namespace

Result<std::size_t> parse_bytes(std::string_view text) {
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789."));
  const std::size_t unit = unit_of(text.substr(digits.size()));
  const char* const last = digits.data() + digits.size();
  std::size_t number = 0;
  const auto [point, error] = std::from_chars(digits.data(), last, number);
  double fraction = 0;
  const bool is_number =
      error == std::errc() && (point == last || (unit > 1 && std::from_chars(point, last, fraction).ptr == last));
  if (is_number && unit > 0 && number <= std::size_t{std::numeric_limits<std::int64_t>::max()} / unit) {
    return number * unit + std::min(static_cast<std::size_t>(fraction * static_cast<double>(unit)), unit - 1);
  }
  return fail(Code::bad_request,
              "invalid size \"" + std::string(text) + "\": use a number of bytes, or a number with K, M or G");
}

}  // namespace zraft
