// SPDX-License-Identifier: Apache-2.0
//
// See standard_descriptors.h.
#include "zraft/net/standard_descriptors.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <initializer_list>

namespace zraft::net {

void reserve_standard_descriptors() {
  for (const int descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(descriptor, F_GETFD) != -1 || errno != EBADF) continue;
    // Opens stdin and stderr write-only and stdout read-only, so reading stdin or writing stdout gives EBADF. open()
    // returns the lowest free descriptor, which is `descriptor`, because the lower ones are open.
    const int mode = descriptor == STDOUT_FILENO ? O_RDONLY : O_WRONLY;
    static_cast<void>(::open("/dev/null", mode | O_CLOEXEC));
  }
}

}  // namespace zraft::net
