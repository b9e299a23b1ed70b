// SPDX-License-Identifier: Apache-2.0
//
// The outcome of a client's request, as its callback receives it.
#pragma once

#include "zraft/base/bytes.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"

namespace zraft::client {

// The outcome of a request. If the code of `error` is ok, `data` is the answer of the state machine. Otherwise:
//
//   timeout_unknown_outcome   a write was sent, but not answered: it may have been applied, or may still be applied
//   timeout, all_failed       not applied: no host answered, or no leader was found, before the timeout
//   cancelled                 not applied; the caller cancelled the request
//   stopped                   not applied, unless the client or its session was destroyed meanwhile
//   busy, too_large, not_found, bad_request, ...   refused and not applied; the text gives the reason
struct Outcome {
  Error error;
  Bytes data;
  // The log entry of the command; of a query: the last entry that it has seen. 0: a host before version 5 has answered.
  // In a group before version 11, a retry can make it that of a later entry.
  std::uint64_t index = 0;
};
// Called once for each request, on the client's thread.
using Done = MoveOnlyFunction<void(Outcome)>;

}  // namespace zraft::client
