// SPDX-License-Identifier: Apache-2.0
//
// Lets the first write of a session open the session, which saves the client a round of consensus. The client cannot
// know the session's id yet, so it uses a random *alias* instead. Requests and log entries share these types.
//
// A delayed copy of that write must not open the session again after it has ended (SessionTable::may_open):
// 1. The write names an index that was committed before the client drew the alias.
// 2. When sessions with an alias end, the table remembers the highest index at which one of them was opened.
// 3. If that index is above the one in the write, the write may be a delayed copy, and is refused. The client then
//    opens a session with a separate request.
#pragma once

#include <cstdint>
#include <optional>
#include <type_traits>

#include "zraft/node/state_machine.h"
#include "zraft/raft/numbers.h"

namespace zraft::node {

// An alias is the random id that a client uses until it knows the real id of its session. This bit is set in every
// alias, and in no real id.
constexpr std::uint64_t alias_bit = std::uint64_t{1} << 63;

[[nodiscard]] constexpr bool is_alias(SessionId session) { return session.value >= alias_bit; }

// The fields that let a write open its client's session, without a separate request. Each write of the session carries
// them until one of the writes is answered.
struct Opening {
  // A log index that was committed before the client chose its provisional session id. This index lets the group detect
  // a delayed copy of the opening write, which must not reopen a session that has ended.
  raft::Index after;
  std::uint32_t timeout_ms = 0;
  friend bool operator==(const Opening&, const Opening&) = default;
};

// Encodes or decodes the flags of a write, and the optional fields that depend on them (base/fields.h).
template <class Write>
void list_flags_of_write(Write& write, auto& fields) {
  constexpr unsigned ephemeral = 1;
  constexpr unsigned ordered = 2;
  constexpr unsigned opens = 4;
  auto flags = static_cast<std::uint8_t>((write.is_ephemeral ? ephemeral : 0) | (write.is_ordered ? ordered : 0) |
                                         (write.opening ? opens : 0));
  fields(flags);
  if constexpr (!std::is_const_v<Write>) {
    fields.check(flags <= (ephemeral | ordered | opens));
    write.is_ephemeral = (flags & ephemeral) != 0;
    write.is_ordered = (flags & ordered) != 0;
    write.opening = (flags & opens) != 0 ? std::optional(Opening{}) : std::nullopt;
  }
  if (write.is_ordered) fields(write.skipped);
  if (write.opening) fields(write.opening->after, write.opening->timeout_ms);
}

}  // namespace zraft::node
