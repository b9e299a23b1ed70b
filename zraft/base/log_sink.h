// SPDX-License-Identifier: Apache-2.0
//
// The log messages of a host: full sentences with a level. The embedding program decides where they go.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace zraft {

// The importance of a message.
enum class LogLevel : std::uint8_t { debug, info, warning, error };

// The name in log lines and settings.
[[nodiscard]] constexpr std::string_view name_of(LogLevel level) {
  switch (level) {
    case LogLevel::debug: return "debug";
    case LogLevel::info: return "info";
    case LogLevel::warning: return "warning";
    case LogLevel::error: break;
  }
  return "error";
}

// Called on a thread of the host, so it must not block. An empty function discards all messages.
using LogSink = std::function<void(LogLevel level, std::string_view text)>;

}  // namespace zraft
