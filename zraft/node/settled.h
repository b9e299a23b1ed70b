// SPDX-License-Identifier: Apache-2.0
//
// The types with which a group reports the results and errors of writes to its clients.
#pragma once

#include <cstdint>

#include "zraft/base/bytes.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

// What a client must know about an error beside its code. The numbers are used on the wire.
enum class Cause : std::uint8_t {
  none = 0,
  session_is_full = 1,      // with `busy`: the session cannot store another answer
  answer_is_too_large = 2,  // with too_large: the request was executed, but its answer is too large
  silence = 3,              // with all_failed: the single host has not answered in time. Set only by the client
};

// The start of the text for Cause::session_is_full. Clients before version 12 look for it.
constexpr BytesView session_is_full = "too many unacknowledged answers in the session";

// The result of one of several entries that were proposed together.
struct Settled {
  Bytes result;
  raft::Index index = {};  // the entry that has applied the command; 0 if this entry was refused, and had no effect
};

}  // namespace zraft::node
