// SPDX-License-Identifier: Apache-2.0
//
// Ends the process after a failed CHECK: prints one line on standard error and aborts, which can write a core dump. If
// nobody reads standard error, the line is dropped, because a blocked process would neither serve nor restart.
#include "zraft/base/check.h"

#if defined(__linux__)
#include <poll.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <array>
#include <climits>
#include <cstdio>
#include <cstdlib>

namespace zraft {

void check_failed(const char* file, int line, const char* claim, std::string_view why) {
#if defined(__linux__)
  // A pipe that poll() reports as writable takes this many bytes without blocking.
  std::array<char, PIPE_BUF> text;
  const int wanted = std::snprintf(text.data(), text.size(), "%s:%d: CHECK failed: %s: %.*s\n", file, line, claim,
                                   static_cast<int>(why.size()), why.data());
  pollfd error_output{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (wanted > 0 && ::poll(&error_output, 1, 100) == 1) {
    const std::size_t size = std::min(static_cast<std::size_t>(wanted), text.size() - 1);
    static_cast<void>(!::write(STDERR_FILENO, text.data(), size));
  }
#else  // only the core is built, with nothing but the standard library
  std::fprintf(stderr, "%s:%d: CHECK failed: %s: %.*s\n", file, line, claim, static_cast<int>(why.size()), why.data());
#endif
  std::abort();
}

}  // namespace zraft
