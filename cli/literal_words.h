// SPDX-License-Identifier: Apache-2.0
//
// CLI11 reads "[a,b]" as the two arguments a and b, also after `--`, and "++" as the end of a command. For zraft they
// are text: a value in JSON, or a script that begins and ends with a test.
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace zraft::cli {

// Like CLI::App::parse, with the arguments in their usual order, and with its exceptions.
void parse_literally(CLI::App& app, const std::vector<std::string>& arguments);

}  // namespace zraft::cli
