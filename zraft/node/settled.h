// SPDX-License-Identifier: Apache-2.0
//
// What a group tells its clients about writes in flight.
#pragma once

#include "zraft/base/bytes.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

// The start of the text of `busy`, if a session has no room for another answer. All versions use it.
constexpr BytesView session_is_full = "too many unacknowledged answers in the session";

// The result of one of several entries that were proposed together.
struct Settled {
  Bytes result;
  raft::Index index = {};  // of the entry that has applied the command. 0: this entry was refused, and had no effect
};

}  // namespace zraft::node
