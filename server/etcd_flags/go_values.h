// SPDX-License-Identifier: Apache-2.0
//
// Parses flag values with the syntax of Go. Each parser returns nullopt for a text that Go rejects.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "zraft/base/time.h"

namespace zraft::server::etcd_flags {

[[nodiscard]] std::optional<bool> parse_boolean(std::string_view text);  // true, T, 1, false, ...
// Accepts a sign, and the prefixes 0x, 0o, 0 and 0b for other bases.
[[nodiscard]] std::optional<std::int64_t> parse_integer(std::string_view text);
[[nodiscard]] std::optional<Duration> parse_duration(std::string_view text);  // 0, 1.5s, 2h30m, ...

[[nodiscard]] std::string lowered(std::string text);

}  // namespace zraft::server::etcd_flags
