// SPDX-License-Identifier: Apache-2.0
//
// Shows the progress of snapshot transfers, in `zraft status` and while a membership change waits for a new member.
// Only ProgressLines prints anything.
#pragma once

#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include "zraft/admin/advice.h"
#include "zraft/admin/async_admin.h"

namespace zraft::cli {

// "12.5 MiB"; below a kibibyte "12 B".
[[nodiscard]] std::string bytes_text(std::uint64_t bytes);
// "12.5 MiB of 64.0 MiB, 19%, 1.0 MiB/s, 52s left"
[[nodiscard]] std::string progress_text(const net::SnapshotProgress& progress);

// One line for each snapshot that is being written, fetched or sent. Empty: there is none.
[[nodiscard]] std::string transfers_table(const std::vector<client::MemberStatus>& rows);

// Shows the progress of a membership change: one line for each step, and a last line that is updated during a transfer.
class ProgressLines {
 public:
  explicit ProgressLines(std::FILE* terminal) : terminal_(terminal) {}
  ~ProgressLines();
  ProgressLines(const ProgressLines&) = delete;
  ProgressLines& operator=(const ProgressLines&) = delete;

  void tell(const client::Waiting& waiting);

 private:
  std::FILE* terminal_;
  std::string what_;
  bool is_open_ = false;  // the last line has no newline yet
};

}  // namespace zraft::cli
