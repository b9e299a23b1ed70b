// SPDX-License-Identifier: Apache-2.0
//
// See line_splitter.h.
#include "cli/line_splitter.h"

#include <utility>

namespace zraft::cli {
namespace {

constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";

}  // namespace

void LineSplitter::add(std::string_view part) {
  for (;;) {
    const std::size_t end = part.find('\n');
    const std::string_view text = part.substr(0, end);
    if (line_.size() + text.size() > line_max_) is_too_long_ = true;
    if (!is_too_long_) line_ += text;
    if (end == std::string_view::npos) return;
    emit_line();
    part.remove_prefix(end + 1);
  }
}

void LineSplitter::end() {
  if (!line_.empty() || is_too_long_) emit_line();
}

void LineSplitter::emit_line() {
  std::string line = std::exchange(line_, {});
  const bool is_first = std::exchange(is_first_, false);
  if (std::exchange(is_too_long_, false)) {
    return on_line_(fail(Code::too_large, "the line has more than " + std::to_string(line_max_ >> 20) + " MiB"));
  }
  if (is_first && line.starts_with(byte_order_mark)) line.erase(0, byte_order_mark.size());
  if (is_first) has_returns_ = line.ends_with('\r');
  if (has_returns_ && line.ends_with('\r')) line.pop_back();
  on_line_(std::move(line));
}

}  // namespace zraft::cli
