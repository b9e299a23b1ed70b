// SPDX-License-Identifier: Apache-2.0
//
// The basic types of the protocol. Each number has its own type, so a term cannot be passed as an index. Positions are
// ordered by term, then by index: the log with the greater last position is more up to date (thesis 3.6.1). Index 0 and
// term 0 mean "before the first entry".
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "zraft/base/bytes.h"
#include "zraft/base/result.h"
#include "zraft/base/time.h"
#include "zraft/raft/membership.h"
#include "zraft/raft/numbers.h"

namespace zraft::raft {

using WriteId = Number<struct WriteIdTag>;
using RequestId = Number<struct RequestIdTag>;
using Round = Number<struct RoundTag>;  // number of a round of heartbeats; each batch of reads needs a new one (P37)

struct Position {
  Term term;
  Index index;
  friend constexpr auto operator<=>(const Position&, const Position&) = default;
};

// The state that must survive a crash. Term and vote are written together (P02), and are durable before any message
// that depends on them is sent.
struct HardState {
  Term term;
  std::optional<NodeId> vote;
  // The log has lost entries that this member had acknowledged. It neither votes nor campaigns until it has recovered
  // them (lost_entries.cc).
  bool is_incomplete = false;
  friend bool operator==(const HardState&, const HardState&) = default;
};

// Returns a membership in which all members vote. Sorts them, but does not check them (see valid()).
[[nodiscard]] Membership membership_of(std::vector<Member> members);

// Returns the next membership on the way from `from` to `to` (thesis 4.3): `to` itself if the voters stay the same,
// else a joint membership, from which last_step() leads to `to`. Requires: both are valid, and neither is joint.
[[nodiscard]] Membership first_step(const Membership& from, Membership to);
// Returns `to`, and notes the members that it removes. Requires: at most one voter differs (thesis 4.1).
[[nodiscard]] Membership single_step(const Membership& from, Membership to);
// Requires: joint.is_joint().
[[nodiscard]] Membership last_step(const Membership& joint);

// Empty if there is none.
[[nodiscard]] BytesView note_of(const Membership& membership, NodeId id);
// Gives `wanted` the notes of `present` that it lacks, and drops those of members that it does not have.
void keep_notes(const Membership& present, Membership& wanted);

void encode(const Membership& membership, Bytes& out);
[[nodiscard]] Result<Membership> decode_membership(BytesView bytes);

// Describes a snapshot. It covers all entries up to `last`; `membership` is the one in force there (P47). Without a
// snapshot, `last` is 0^0 and the membership is empty.
struct SnapshotMeta {
  Position last;
  Membership membership;
  Index membership_index;  // its place in the log
  ClusterTime time;
  friend bool operator==(const SnapshotMeta&, const SnapshotMeta&) = default;
};

}  // namespace zraft::raft
