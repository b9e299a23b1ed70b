// SPDX-License-Identifier: Apache-2.0
//
// The laws that one member of a search must keep, in its messages, its answers and its state. Each function returns the
// law that is broken; empty: none.
#pragma once

#include <string_view>

#include "test/model/member.h"

namespace zraft::model {

// Nothing is told before it is durable.
[[nodiscard]] std::string_view check_message(const Member& member, const raft::Message& message);
// The answer fits its request, and is true.
[[nodiscard]] std::string_view check_answer(const Member& member, const Bounds& bounds, Request request,
                                            const raft::Answer& answer);
// After each output: the disk follows the core, and the membership is the one that the log implies.
[[nodiscard]] std::string_view check_state(const Member& member);
// After a snapshot: a leader has kept the entries for members that fetch an earlier one.
[[nodiscard]] std::string_view check_kept_entries(const Member& member);

[[nodiscard]] bool is_durable(const Member& member, raft::Position position);
// True if it has the wanted members and voters.
[[nodiscard]] bool meets(const raft::Membership& membership, const raft::Membership& wanted);

}  // namespace zraft::model
