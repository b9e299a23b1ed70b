// SPDX-License-Identifier: Apache-2.0
//
// Formats the log lines on stderr: time (UTC), level and text, or a JSON object with these three. Each line is one
// write, so the lines of different threads do not mix. Control characters are escaped.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/settings.h"

namespace zraft::server {

// `since_epoch_ms`: milliseconds since 1970, UTC. The result ends with a newline.
[[nodiscard]] std::string format_line(LogFormat format, std::int64_t since_epoch_ms, LogLevel level,
                                      std::string_view text);

// Returns a sink that writes lines of all levels. It never blocks on stderr (line_writer.h). When its last copy is
// destroyed, it waits at most a second for the remaining lines.
[[nodiscard]] LogSink log_to_stderr(LogFormat format);
// The same for several outputs: "stderr", "stdout", or the path of a file. Errors: io.
[[nodiscard]] Result<LogSink> log_to(const std::vector<std::string>& outputs, LogFormat format);

}  // namespace zraft::server
