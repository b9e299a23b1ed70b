// SPDX-License-Identifier: Apache-2.0
//
// Protects a program that was started with stdin, stdout or stderr closed (`zraft put a 1 >&-`). The system would give
// these descriptor numbers to the next files and sockets that are opened. Output for stdout or stderr would then go
// into a connection or a data file, and stdin would be read from there.
#pragma once

namespace zraft::net {

// Occupies each closed descriptor from 0 to 2, so that each use of stdin and stdout still fails as if they were closed.
// Call this function first in main().
void reserve_standard_descriptors();

}  // namespace zraft::net
