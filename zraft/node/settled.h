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
  session_is_full = 1,      // with Code::busy: the client's session cannot store another unacknowledged answer
  answer_is_too_large = 2,  // with too_large: the request was executed, but its answer is too large
  // With Code::all_failed: the request was meant for one particular node, which has not answered in time. Only the
  // client sets this cause.
  silence = 3,
};

// The start of the error text for Cause::session_is_full. Clients before version 12 recognize the error by this text.
constexpr BytesView session_is_full = "too many unacknowledged answers in the session";

// The result of one of several entries that were proposed together.
struct Settled {
  Bytes result;
  raft::Index index = {};  // the log index at which the command was applied; 0 if it was refused and had no effect
};

}  // namespace zraft::node
