// SPDX-License-Identifier: Apache-2.0
//
// CLI11 reads "[a,b]" as the two arguments a and b, even after `--`, and "++" as the end of a command. zraft must keep
// such arguments as plain text, because they can be a JSON value, or a shell script such as "[ -f a ] && [ -f b ]".
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace zraft::cli {

// Like CLI::App::parse(), and throws the same exceptions, but takes the arguments literally and in their usual order.
void parse_literally(CLI::App& app, const std::vector<std::string>& arguments);

}  // namespace zraft::cli
