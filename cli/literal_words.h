// SPDX-License-Identifier: Apache-2.0
//
// CLI11 reads "[a,b]" as the two arguments a and b, even after `--`, and "++" as the end of a command. zraft must keep
// such arguments as plain text, because they can be a JSON value, or a shell script such as "[ -f a ] && [ -f b ]".
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace zraft::cli {

// Like CLI::App::parse(), but treats arguments such as "[a,b]" and "++" as plain text. `arguments` are in command-line
// order, not reversed as CLI11 expects them. Throws the exceptions of CLI::App::parse().
void parse_literally(CLI::App& app, const std::vector<std::string>& arguments);

}  // namespace zraft::cli
