// SPDX-License-Identifier: Apache-2.0
//
// The output of a core: a plain struct with the actions that follow from its inputs. One function performs it
// (node/node.cc). The parts may be performed in any order and at the same time, because the core holds back every
// message that depends on a write until it receives Written for that write.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "zraft/raft/message.h"

namespace zraft::raft {

// One durable write, answered by Written{id}. Writes complete in the order in which they were made. They are identified
// by an id and not by an index, so a late completion is never mistaken for that of a newer write at the same index
// (P29).
struct Write {
  WriteId id;
  std::optional<HardState> hard_state;  // term and vote together (P02)
  std::optional<Index> truncate_from;   // first remove all entries from this index on
  std::optional<SnapshotMeta> base;     // then drop all entries up to here; a snapshot covers them
  std::vector<Record> entries;          // then append these
};

// The command has this position in the leader's log. If an entry of another term is applied at this index, the command
// was not applied and never will be.
struct Accepted {
  RequestId id;
  Position position;
  std::size_t count = 1;  // of the accepted entries, which follow each other from `position` on
};
struct ReadReady {
  RequestId id;
  Index index;            // answer when everything up to here is applied
  bool by_lease = false;  // check Core::has_lease again after the state machine was queried (P39)
};
struct Refused {
  RequestId id;
  Code code = Code::ok;  // not_leader, busy, too_large, or a code of Reconfigure or Transfer (input.h)
  std::optional<NodeId> leader;
};
// A Reconfigure or a Transfer is complete.
struct Completed {
  RequestId id;
};
using Answer = std::variant<Accepted, ReadReady, Refused, Completed>;

// Something that happened in a member, for logs, metrics, traces and tests. `describe` (describe.h) returns it as text.
struct Event {
  enum class Kind : std::uint8_t {
    asks_for_pre_votes,
    grants_pre_vote,
    refuses_pre_vote,
    asks_for_votes,
    grants_vote,
    refuses_vote,
    leads,
    follows,     // the leader `peer`
    steps_down,  // for the reason `why`
    term_rises,  // to `term`, which a message of `peer` carried
    truncates,   // its log, from `position` on
    probes,      // whether the log of `peer` agrees at `position`
    replicates,  // to `peer`, whose log agrees up to `position`
    adopts_membership,
    rolls_back_membership,
    hands_over,         // to `peer`
    keeps_leading,      // the handover to `peer` failed
    offers_snapshot,    // to `peer`, up to `position`
    saves_snapshot,     // of its own state, up to `position`
    installs_snapshot,  // from another member, up to `position`
    is_removed,         // from the group; reported by `peer`, or found in its own log if that is 0
    commits,            // up to `position`; only in traces
    quiesces,           // stops sending heartbeats, or expecting them; only in traces
    wakes,              // sends or expects heartbeats again; only in traces
    loses_entries,      // lost acknowledged entries, up to `position`
    is_complete_again,  // has recovered the lost entries, and votes again
    sends_again,        // the entries after `position`, which `peer` has lost
    ignores,            // an invalid message of `peer`, for the reason `why`
    finds_leader_gone,  // the process of `peer`
  };
  Kind kind = Kind::follows;
  Term term;
  NodeId peer;
  Position position;
  const char* why = "";
};

// Fetch the newest snapshot of `from`, which ends at `last` or later: this member needs entries that `from` has
// dropped. A fetch may be requested again while it is in progress.
struct Fetch {
  NodeId from;
  Position last;
  Term term;  // durable here; a snapshot of a later term must not be installed
};

// `member` needs entries that the core has dropped. Find the last entry of the log whose index and term are both not
// above those of `bound`, and read one message of the entries after it, up to the base. Answered by OldEntries.
struct ReadOldLog {
  NodeId member;
  Position bound;
};

struct Output {
  std::vector<Message> send;   // may be lost, reordered, repeated
  std::optional<Write> write;  // in order; answered by Written{id}
  std::vector<Record> apply;   // committed and durable here, in order; answered by Applied{index}
  std::vector<Answer> answers;
  std::vector<Event> events;
  std::optional<Fetch> fetch;       // answered by SnapshotInstalled, or never
  bool membership_changed = false;  // Core::reachable() may have changed: update the transport
  std::vector<ReadOldLog> old_reads = {};
  bool needs_snapshot = false;  // the log is full, and a snapshot of the applied entries would make room

  [[nodiscard]] bool is_empty() const {
    return send.empty() && !write && apply.empty() && answers.empty() && events.empty() && !fetch &&
           !membership_changed && old_reads.empty() && !needs_snapshot;
  }
};

}  // namespace zraft::raft
