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

// Returns the outcome for a command whose print() has failed. The outcome has no message if the reader has closed the
// pipe, as `head` does. Requires: called directly after print().
[[nodiscard]] Outcome unprinted();

// True if this process ignores the signal. For example, nohup makes it ignore SIGHUP.
[[nodiscard]] bool is_ignored(int signal);

// Makes SIGINT, SIGTERM and SIGHUP end this process with `status`, or with 128 plus the signal if `status` is -1. This
// also works for PID 1 in a container, which ignores signals that have no handler. A signal for which is_ignored() is
// true stays ignored.
void end_at_signals(int status);

}  // namespace zraft::cli
