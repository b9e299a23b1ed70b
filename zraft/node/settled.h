// SPDX-License-Identifier: Apache-2.0
//
// What a group tells its clients about writes in flight.
#pragma once

#include <cstdint>

#include "zraft/base/bytes.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

// What a client must know about an error beside its code. The numbers are used on the wire.
enum class Cause : std::uint8_t {
  none = 0,
  session_is_full = 1,      // of `busy`: the session has no room for another answer
  answer_is_too_large = 2,  // of too_large: the request was carried out
  silence = 3,              // of all_failed: the one host has not answered in time. Only the client itself says so
};

// The start of the text for Cause::session_is_full. Clients before version 12 look for it.
constexpr BytesView session_is_full = "too many unacknowledged answers in the session";

// The result of one of several entries that were proposed together.
struct Settled {
  Bytes result;
  raft::Index index = {};  // of the entry that has applied the command. 0: this entry was refused, and had no effect
};

}  // namespace zraft::node
