// SPDX-License-Identifier: Apache-2.0
//
// The inputs of a core: everything that can happen to it, including the passage of time. A core with the same settings
// and the same inputs always behaves the same, so a recorded list of inputs reproduces a bug.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "zraft/base/piece.h"
#include "zraft/raft/message.h"

namespace zraft::raft {

// Time has passed. Needed when Core::deadline() is reached, harmless at other times.
struct Tick {
  // The state machine has been in one query for an election timeout, and the caller still waits. It does not count as
  // hanging: the next leader would get the same query. Also set for any call within the patience of the program.
  bool runs_long_query = false;
};
struct Receive {
  Message message;
};
// Append a command, or an entry for the session layer. Answered by Accepted, with the position of the entry, or by
// Refused.
struct Propose {
  RequestId id;
  Bytes data;
  EntryType type = EntryType::command;  // command or session
  Piece rest = {};                      // of the payload, after `data`
  // If not empty, it replaces `data`. The core accepts its first entries, as far as it would accept them one by one.
  Batch batch = {};
  Term term = {};  // if not 0: refused with not_leader, unless this member leads in this term
  // Another member has admitted the command under its own limit. Here it counts as Config::command_bytes_max at most.
  bool is_admitted = false;

  [[nodiscard]] std::size_t size() const { return data.size() + rest.bytes.size() + batch.bytes(); }
  [[nodiscard]] std::size_t count() const { return std::max<std::size_t>(batch.size(), 1); }
};
// Ask for the index that must be applied before a linearizable read is answered. Answered by ReadReady or Refused.
enum class ReadFrom : std::uint8_t {
  leader,    // the leader confirms its leadership with a round of heartbeats; a follower refuses
  lease,     // like `leader`, but without a round while the leader has a lease (Core::has_lease)
  anywhere,  // a follower asks its leader for the index
};
struct ReadBarrier {
  RequestId id;
  ReadFrom from = ReadFrom::leader;
};
// Change the members. Answered by Completed when the new membership is committed. If it is in force already, a round of
// heartbeats confirms that. Or answered by Refused:
//   not_leader            ask the leader
//   not_stable            the leader has not committed an entry of its term, is handing over, hears too few of the new
//                         voters, or one of them is a learner that has not caught up: retry
//   process_prev_change   another change is in progress
//   newer_exists          a membership after `expected` is in force: read it and decide again
//   peers_changed         there is no membership at `expected`, or it was rolled back: read the one in force
//   bad_request           `wanted` is invalid, is joint, or contains a removed member
//   leader_changed        the leader stepped down first; the change may or may not complete
struct Reconfigure {
  RequestId id;
  Index expected;  // index of the membership that the caller wants to change
  Membership wanted;
  // If not 0: the disk of this member is gone, and `wanted` has a learner in its place. A member that does not lead may
  // accept such a change too (replacement.cc). The leader refuses with not_stable while the lost member answers. A
  // founder before the first election takes any `wanted`, and does not wait for its disk before it answers.
  NodeId lost = {};
};
// Hand over leadership. Answered by Completed when the leader has stepped down for the target, or by Refused:
//   not_leader            ask the leader
//   bad_request           the target is not a voter, or is the leader itself
//   busy                  another handover is in progress
//   timeout               nobody took over within an election timeout; the leader continues to lead
//   leader_changed        the leader stepped down before the target was ready
struct Transfer {
  RequestId id;
  std::optional<NodeId> target;  // none: the most suitable voter
};
// A leader tells its commit index now to the members that get no entries in this turn. It costs a message for each.
struct Announce {};
// The write with this id, and all earlier ones, are durable.
struct Written {
  WriteId id;
};
// The state machine has applied all entries up to `index`.
struct Applied {
  Index index;
};

// This member has written and verified a snapshot of its own state. The log that it covers may be dropped.
struct SnapshotSaved {
  SnapshotMeta meta;
};
// A snapshot from another member is durable here, and the state machine was restored from it. Entries that the core has
// given out to be applied, but that were not applied yet, are void if the snapshot covers them. Requires: the snapshot
// ends after the last applied entry.
struct SnapshotInstalled {
  SnapshotMeta meta;
};
// Drop the log up to `to` as soon as a snapshot covers it, even the part that Config::log_bytes_retained would keep.
// Other groups share the files of the log and need the space.
struct FreeLog {
  Index to;
};

// From now on, the log on the disk may be asked for entries that the core has dropped (ReadOldLog), or it may not.
struct OldLog {
  bool is_readable = false;
};
// The answer to a ReadOldLog.
struct OldEntries {
  NodeId member;
  Index asked;                       // the index of its `bound`
  std::optional<Position> previous;  // empty: the member gets a snapshot instead
  std::vector<Record> entries = {};  // those after `previous`; at least one
};

// Wake a quiesced group (quiesce.cc), because the process of a member was lost, has returned or was replaced. A caller
// that sets Config::quiesce_after must monitor the processes of all members and give this input at each such change. A
// process is lost if no message gets through to it for an election timeout.
struct Wake {};
// The times at which the processes of these members were last heard, in any group. None is in the future. A quiesced
// group receives no heartbeats, so it needs this input before any input that wakes it.
struct Heard {
  std::vector<std::pair<NodeId, Instant>> members;
};

// The process of this member seems to have ended. If it is the leader, the election begins now (early_election.cc).
// This is a hint: it may be false, late or missing.
struct Gone {
  NodeId member;
};
// This member or another one has just started. If this member has had no leader since its start, it asks the voters for
// one now. When all of them ask too, the election begins at once. The requests wake a quiesced group.
struct LookForLeader {};

using Input =
    std::variant<Tick, Receive, Propose, ReadBarrier, Reconfigure, Transfer, Written, Applied, SnapshotSaved,
                 SnapshotInstalled, FreeLog, Wake, Heard, Announce, OldLog, OldEntries, Gone, LookForLeader>;

}  // namespace zraft::raft
