// SPDX-License-Identifier: Apache-2.0
//
// Checks the numbers of flags where CLI11 is too lenient: CLI::Range accepts `nan`, because no comparison with it is
// true, and an unsigned 64-bit flag reads `-1` as the largest number.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <sstream>
#include <string>

namespace zraft::cli {

// Accepts the numbers from `least` to `most`.
[[nodiscard]] inline CLI::Validator number_in(double least, double most) {
  const auto text_of = [least, most](const char* between) {
    std::ostringstream text;
    text << least << between << most;
    return text.str();
  };
  const auto problem_of = [least, most, range = text_of(" to ")](const std::string& word) {
    double number = 0;
    const bool is_good = CLI::detail::lexical_cast(word, number) && number >= least && number <= most;
    return is_good ? std::string() : "\"" + word + "\" is not a number from " + range;
  };
  return {problem_of, "FLOAT in [" + text_of(" - ") + "]"};
}

// Refuses a negative value for a flag with an unsigned type.
[[nodiscard]] inline CLI::Validator not_negative() {
  return {
      [](const std::string& word) { return word.starts_with('-') ? "\"" + word + "\" is negative" : std::string(); },
      ""};
}

// Strips leading zeros, because CLI11 would read the number as octal. Pass the result to CLI::Option::transform().
[[nodiscard]] inline CLI::Validator decimal() {
  return {[](std::string& word) {
            word.erase(0, std::min(word.find_first_not_of('0'), word.size() - 1));
            return std::string();
          },
          ""};
}

}  // namespace zraft::cli
