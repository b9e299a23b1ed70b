// SPDX-License-Identifier: Apache-2.0
//
// Options and states of sessions. A session applies each write exactly once, and owns ephemeral data and watches, which
// end with it (thesis 6.3). It continues after a change of the leader or a broken connection. ClientSession
// (client_session.h) has the functions. Guarantees:
//   - All attempts to open a session have the same nonce, so only one is opened.
//   - All attempts of a write have the same sequence number, so it is applied at most once.
//   - A write is not sent again after its outcome was reported. If the outcome is unknown, the write can still take
//     effect until a later request of the session is answered and all earlier writes have ended.
//   - A session that has ended is never reopened silently: its requests fail with session_expired.
//   - Each callback runs exactly once, at most 10 ms after the timeout.
// Concurrent writes may take effect in any order. For a fixed order, wait for each answer, or set `keeps_order`.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "zraft/base/move_only_function.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/node/state_machine.h"

namespace zraft::client {

// Options of Client::open_session().
struct SessionOptions {
  // The group ends the session if it does not hear from the client for this time. 200 ms to 24 h. The client sends a
  // keep-alive every third of it, unless a write was answered in that time.
  Duration timeout = Duration::seconds(10);
  Duration open_timeout = Duration::seconds(30);  // the session is closed if it is not open by then
  std::size_t writes_max = 100'000;               // in flight or waiting; beyond: busy

  // Resumes a session that was opened before, perhaps by another process. Each write in `unanswered` must be
  // repeated with write_as(), which applies it unless it was applied before, and returns its answer. Other writes up to
  // `last_sequence` are no longer applied if they were not applied yet. Requires: nobody else uses the session,
  // `timeout` is the original one, and no larger sequence number than `last_sequence` was used.
  struct Known {
    node::SessionId id = {};  // from ClientSession::known()
    std::uint64_t last_sequence = 0;
    std::vector<std::uint64_t> unanswered = {};
  };
  std::optional<Known> resume = std::nullopt;  // none: open a new session

  // Writes take effect in the order of their sequence numbers, or not at all. Many are in flight at a time. In a group
  // before version 11, each is sent when the one before it has ended.
  bool keeps_order = false;
  // For a program that resumes sessions for others, who must prove that a session is theirs. A new session gets this
  // secret: draw it at random, and never use it for another one. With `resume`, a session that has another secret
  // counts as expired. Other clients need no secret: against them, only TLS protects a session (docs/security.md).
  std::optional<std::array<std::uint64_t, 2>> secret = std::nullopt;
};

// The state of a session, as its client knows it.
enum class SessionState : std::uint8_t {
  opening,
  connected,
  suspended,  // not confirmed for 4/9 of its timeout; it may be lost, and the client keeps trying
  expired,    // the group has ended it; final
  closed,     // close() was called, or it could not be opened; final
};
// Returns the name of a state, for example "connected".
[[nodiscard]] std::string_view name_of(SessionState state);

// Called on the client's thread at each change of the state, with the reason.
using OnSessionState = MoveOnlyFunction<void(SessionState, const Error&)>;

}  // namespace zraft::client
