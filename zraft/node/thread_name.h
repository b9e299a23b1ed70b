// SPDX-License-Identifier: Apache-2.0
//
// Names the calling thread for top, debuggers and profilers.
#pragma once

#include <pthread.h>

#include <string>

namespace zraft::node {

// The name is "zraft-" followed by `job`, which may have at most 9 characters.
inline void name_thread(const std::string& job) { ::pthread_setname_np(::pthread_self(), ("zraft-" + job).c_str()); }

}  // namespace zraft::node
