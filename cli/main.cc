// SPDX-License-Identifier: Apache-2.0
//
// The program zraft: parses the arguments, runs the command, prints its output and returns the exit status.
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <string>
#include <variant>
#include <vector>

#include "cli/commands.h"
#include "cli/printing.h"
#include "zraft/net/frame.h"
#include "zraft/net/standard_descriptors.h"

namespace {

using namespace zraft;

// An error in the middle must not store a part of a value, or nothing.
Result<Bytes> read_stdin() {
  Bytes all;
  char part[65'536];
  std::size_t count = sizeof part;
  while (count == sizeof part) {  // after the end of its input, a terminal would wait for more
    count = std::fread(part, 1, sizeof part, stdin);
    all.append(part, count);
    if (all.size() > net::frame_body_max) return fail(Code::too_large, "the value on stdin is larger than 64 MiB");
  }
  if (std::ferror(stdin) == 0) return all;
  return fail(Code::io, "cannot read the value from stdin: " + std::string(std::strerror(errno)));
}

// `writes`: whether the command has changed something if it was successful. Its status says so then, even if nobody
// reads its output.
int end(const cli::Outcome& outcome, bool writes) {
  const bool is_printed = cli::print(outcome.out);
  const cli::Outcome lost = is_printed ? cli::Outcome() : cli::unprinted();
  cli::print_problem(outcome.problem + lost.problem);
  const bool is_in_vain = !is_printed && !writes && outcome.status == cli::Exit::done;
  return static_cast<int>(is_in_vain ? lost.status : outcome.status);
}

}  // namespace

int main(int argc, char** argv) {
  net::reserve_standard_descriptors();
  if (::getpid() == 1) cli::end_at_signals(-1);
  std::signal(SIGPIPE, SIG_IGN);  // a write to a closed connection or pipe returns an error instead
  const auto asked = cli::parse({argv + 1, argv + argc}, ZRAFT_VERSION, read_stdin);
  if (const auto* instead = std::get_if<cli::Instead>(&asked)) {
    const bool is_asked_for = instead->status == cli::Exit::done;
    return end({instead->status, is_asked_for ? instead->text : "", is_asked_for ? "" : instead->text}, false);
  }
  const auto& command = std::get<cli::Command>(asked);
  return end(cli::run(command), cli::writes(command.action) && !command.is_dry_run);
}
