// SPDX-License-Identifier: Apache-2.0
//
// Protects a program that was started with stdin, stdout or stderr closed (`zraft put a 1 >&-`). The system would give
// these descriptor numbers to the next files and sockets that are opened. Output for stdout or stderr would then go
// into a connection or a data file, and stdin would be read from there.
#pragma once

namespace zraft::net {

// Opens /dev/null on each closed descriptor from 0 to 2, so that no later file or socket gets that number. If stdin or
// stdout was closed, using it still fails. Call this function first in main().
void reserve_standard_descriptors();

}  // namespace zraft::net
