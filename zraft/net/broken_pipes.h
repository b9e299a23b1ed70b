// SPDX-License-Identifier: Apache-2.0
//
// write(2) and sendfile(2) raise SIGPIPE if the reader has gone, and have no flag like MSG_NOSIGNAL. These functions
// keep that signal from the program. They block SIGPIPE only during the write, because the program's code runs on the
// same threads, and a child process that this code starts would inherit the signal mask.
#pragma once

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <string_view>

namespace zraft::net {

// Calls `write` with SIGPIPE blocked. `write` must return false after a short or failed write, so that this function
// discards the SIGPIPE that may be pending. Afterwards, errno is as `write` has left it.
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

// Writes the text to stderr, unless the program has closed stderr. Descriptor 2 may then be a socket or file of zraft.
// Such a descriptor is recognised by FD_CLOEXEC, which zraft always sets and a real stderr normally lacks.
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
