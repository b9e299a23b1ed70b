// SPDX-License-Identifier: Apache-2.0
//
// The output of `zraft scan`, page by page: a line for each key, or one JSON object. The object begins with the field
// `more`, which is known in advance only without a limit. With a limit, the object is printed at the end.
#pragma once

#include <cstdint>
#include <string>

#include "cli/commands.h"
#include "zraft/kv/messages.h"

namespace zraft::cli {

class ScanPrinter {
 public:
  // Prints at most `limit` keys, or all keys if `limit` is 0.
  ScanPrinter(Format format, std::uint64_t limit) : is_json_(format == Format::json), limit_(limit) {}

  // Returns false if stdout is closed or full.
  [[nodiscard]] bool add(const kv::Page& page);
  [[nodiscard]] bool is_complete() const { return limit_ != 0 && count_ >= limit_; }
  // The number of keys that may still be printed. Returns 0 if there is no limit.
  [[nodiscard]] std::uint64_t left() const { return limit_ == 0 ? 0 : limit_ - count_; }

  [[nodiscard]] Outcome end();
  // Ends the output after an error.
  [[nodiscard]] Outcome fail(Outcome failure);

 private:
  const bool is_json_;
  const std::uint64_t limit_;
  std::uint64_t count_ = 0;
  bool has_more_ = false;
  std::string items_;  // JSON that is not printed yet
};

}  // namespace zraft::cli
