// SPDX-License-Identifier: Apache-2.0
//
// The long texts of `zraft COMMAND --help`: what the output means, and what to do after a failure. The man page and
// docs/commands.md are generated from that help.
#pragma once

#include <span>

namespace zraft::cli {

struct Details {
  const char* command;
  const char* subcommand;  // null if `text` describes `command` and not one of its subcommands
  // Begins with a line feed. Empty lines divide paragraphs. A line with two spaces between words is a row of a table.
  const char* text;
};

[[nodiscard]] std::span<const Details> all_details();

}  // namespace zraft::cli
