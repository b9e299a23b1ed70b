// SPDX-License-Identifier: Apache-2.0
//
// Splits text that arrives in parts into lines. Also accepts text from Windows editors, with a byte-order mark at the
// start and CR LF at the end of each line.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "zraft/base/result.h"

namespace zraft::cli {

class LineSplitter {
 public:
  // Calls `on_line` with each line, without the line ending. For a line longer than `line_max` bytes, `on_line` gets
  // the error Code::too_large instead.
  LineSplitter(std::size_t line_max, std::function<void(Result<std::string>)> on_line)
      : line_max_(line_max), on_line_(std::move(on_line)) {}

  void add(std::string_view part);
  void end();  // call at the end of the text; delivers a last line that has no line feed

 private:
  void emit_line();

  const std::size_t line_max_;
  const std::function<void(Result<std::string>)> on_line_;
  std::string line_;  // the part of the current line that has arrived
  bool is_too_long_ = false;
  bool is_first_ = true;
  bool has_returns_ = false;  // true if the first line ended with CR LF; CR is then stripped from every line
};

}  // namespace zraft::cli
