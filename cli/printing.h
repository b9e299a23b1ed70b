// SPDX-License-Identifier: Apache-2.0
//
// Output that is printed while a command runs, and the outcome if it cannot be printed.
#pragma once

#include <string_view>

#include "cli/commands.h"

namespace zraft::cli {

// Prints to stdout and flushes it. Returns false if stdout is closed or full.
[[nodiscard]] bool print(std::string_view text);

// Prints to stderr. Escapes control characters, because names and values in the text can contain any byte.
void print_problem(std::string_view text);

// The outcome of a command that ends because print() has failed. It has no message if the reader has closed its pipe,
// as `head` does when it has enough. Requires: called directly after print().
[[nodiscard]] Outcome unprinted();

// Whether this process ignores the signal, as it does SIGHUP under nohup.
[[nodiscard]] bool is_ignored(int signal);

// Lets signals end this process with `status`, even as the first process of a container, where the system would ignore
// them. A `status` of -1 means 128 plus the signal.
void end_at_signals(int status);

}  // namespace zraft::cli
