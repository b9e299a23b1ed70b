// SPDX-License-Identifier: Apache-2.0
//
// The invariants of one member of a search, for its messages, its answers and its state. Each check function returns
// the violated invariant, or an empty text.
#pragma once

#include <string_view>

#include "test/model/member.h"

namespace zraft::model {

// Checks that the message reports nothing that is not yet durable.
[[nodiscard]] std::string_view check_message(const Member& member, const raft::Message& message);
// Checks that the answer has the right kind for its request, and that what it says is true.
[[nodiscard]] std::string_view check_answer(const Member& member, const Bounds& bounds, Request request,
                                            const raft::Answer& answer);
// Checks, after each output, that the disk matches the core, and that the membership is the one that the log implies.
[[nodiscard]] std::string_view check_state(const Member& member);
// Checks, after a snapshot, that a leader has kept the entries for members that are fetching an earlier snapshot.
[[nodiscard]] std::string_view check_kept_entries(const Member& member);

[[nodiscard]] bool is_durable(const Member& member, raft::Position position);
// True if `membership` is not joint, and has the members and voters of `wanted`.
[[nodiscard]] bool meets(const raft::Membership& membership, const raft::Membership& wanted);

}  // namespace zraft::model
