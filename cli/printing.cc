// SPDX-License-Identifier: Apache-2.0
//
// See printing.h.
#include "cli/printing.h"

#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <string>

#include "zraft/base/printable.h"

namespace zraft::cli {
namespace {

volatile std::sig_atomic_t status_at_signals = -1;

void end_process(int signal) { ::_exit(status_at_signals < 0 ? 128 + signal : status_at_signals); }

}  // namespace

bool print(std::string_view text) {
  return std::fwrite(text.data(), 1, text.size(), stdout) == text.size() && std::fflush(stdout) == 0;
}

void print_problem(std::string_view text) { std::fputs(printable(text, "\n\t").c_str(), stderr); }

Outcome unprinted() {
  const int error = errno;
  if (error == EPIPE) return {Exit::refused, {}, {}};
  return {Exit::refused, {}, "zraft: cannot write to stdout: " + std::string(std::strerror(error)) + "\n"};
}

bool is_ignored(int signal) {
  struct sigaction present{};
  ::sigaction(signal, nullptr, &present);
  return present.sa_handler == SIG_IGN;
}

void end_at_signals(int status) {
  status_at_signals = status;
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    if (!is_ignored(signal)) static_cast<void>(std::signal(signal, end_process));
  }
}

}  // namespace zraft::cli
