// SPDX-License-Identifier: Apache-2.0
//
// Writes that have no flag like MSG_NOSIGNAL, without a SIGPIPE for the program. The signal is blocked only during the
// write, because code of the program runs on the same threads, and its child processes would inherit the mask.
#pragma once

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <string_view>

namespace zraft::net {

// Calls `write`, which returns true if it has written everything. Otherwise discards a SIGPIPE. Keeps errno.
template <class Write>
void without_sigpipe(Write write) {
  sigset_t broken_pipe;
  sigset_t before;
  sigemptyset(&broken_pipe);
  sigaddset(&broken_pipe, SIGPIPE);
  static_cast<void>(::pthread_sigmask(SIG_BLOCK, &broken_pipe, &before));
  const bool is_whole = write();
  const int cause = errno;
  const timespec at_once{};
  if (!is_whole) static_cast<void>(::sigtimedwait(&broken_pipe, nullptr, &at_once));
  static_cast<void>(::pthread_sigmask(SIG_SETMASK, &before, nullptr));
  errno = cause;
}

// The text is lost if nobody reads stderr any more, or if the program has closed it. A socket or a file may then have
// got its number, but unlike stderr these have FD_CLOEXEC.
inline void write_to_stderr(std::string_view text) {
  if (::fcntl(STDERR_FILENO, F_GETFD) != 0) return;
  without_sigpipe([text]() mutable {
    while (!text.empty()) {
      const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
      if (written == 0 || (written < 0 && errno != EINTR)) return false;
      if (written > 0) text.remove_prefix(static_cast<std::size_t>(written));
    }
    return true;
  });
}

}  // namespace zraft::net
