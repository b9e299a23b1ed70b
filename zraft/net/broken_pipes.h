// SPDX-License-Identifier: Apache-2.0
//
// Writes that have no flag like MSG_NOSIGNAL, without a SIGPIPE for the program. The signal is blocked only during the
// write, because code of the program runs on the same threads, and its child processes would inherit the mask.
#pragma once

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

// The text is lost if stderr is closed, or nobody reads it any more.
inline void write_to_stderr(std::string_view text) {
  without_sigpipe([text]() mutable {
    while (!text.empty()) {
      const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
      if (written <= 0 && errno != EINTR) return false;
      if (written > 0) text.remove_prefix(static_cast<std::size_t>(written));
    }
    return true;
  });
}

}  // namespace zraft::net
