// SPDX-License-Identifier: Apache-2.0
//
// Makes untrusted text safe to print to a terminal or a log.
#pragma once

#include <string>
#include <string_view>

namespace zraft {

// Writes control characters as \xNN, except those in `kept`. Otherwise a NUL could end the text, and an escape sequence
// could change the terminal.
[[nodiscard]] std::string printable(std::string_view text, std::string_view kept = {});

}  // namespace zraft
