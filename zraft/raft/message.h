// SPDX-License-Identifier: Apache-2.0
//
// The messages between members. They may be lost, delayed, repeated and reordered. Each message carries the term that
// its sender had when it was made. The core sends a message only when the state that it depends on is durable
// (promises.h).
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "zraft/base/time.h"
#include "zraft/raft/record.h"
#include "zraft/raft/types.h"

namespace zraft::raft {

// Asks whether the receiver would vote for the sender in term `proposed`. Changes no state on either side (thesis 9.6).
// If `proposed` is 0, the sender cannot campaign and only looks for a leader (Core::look_for_leader). If `proposed` is
// the sender's term, the message only reports that the entry at `membership` is committed (Core::show_membership).
struct RequestPreVote {
  Term proposed;
  Position last;
  Index membership;  // index of the membership in which the sender is a voter
};
struct PreVote {
  Term proposed;
  bool granted = false;
  bool is_incomplete = false;  // the sender refuses only because it has lost entries
};
struct RequestVote {
  Position last;
  bool transfer = false;  // the leader asked for this election, so hearing it is no reason to refuse (thesis 4.2.3)
};
struct Vote {
  bool granted = false;
  bool is_incomplete = false;  // as in PreVote
};
// Entries that follow `previous` in the log, without gaps.
struct Append {
  Position previous;
  Index commit;
  std::vector<Record> entries;
};
// The sender has the leader's log up to `match` on disk. `round` is the newest round of heartbeats that it has received
// from this leader; only leaders before version 12 read it.
struct Appended {
  Index match;
  Round round;
  std::optional<Index> applied = {};  // by the state machine of the sender; empty before version 12
};
// The sender lacks the entry `previous` of an Append, at index `rejected`. `hint` is the last position at which its log
// and the leader's can agree.
struct AppendRejected {
  Index rejected;
  Position hint;
};
struct Heartbeat {
  Index commit;
  Round round;
  Instant sent;              // by the leader's clock; the receiver only returns it
  bool may_quiesce = false;  // the group is idle, and this may be the last heartbeat (quiesce.cc)
  Position match;  // last entry that the receiver has acknowledged to this leader; 0^0: none, or dropped from the log
};
struct HeartbeatReply {
  Round round;
  Instant sent;           // copied from the heartbeat
  bool quiesces = false;  // the sender has stopped its election timer (quiesce.cc)
  bool is_full = false;   // the sender's log is nearly full, so it should not become the leader
  std::optional<Index> applied = {};  // as in Appended
  Duration promise = {};              // the sender elects no other leader for this long; 0: not to be relied on
};
// Informs the leader of an earlier term that this term is over. Message::term contains the current one (P12).
struct StaleTerm {};
// Asks the receiver to campaign at once, because the leader hands over to it (thesis 3.10).
struct TimeoutNow {
  Index applied = {};  // what the receiver has reported; if it has applied less now, it has restarted since
  bool is_chosen = false;  // a client has asked for this transfer; the node sets and reads this (Node::choice)
};
// Informs the receiver that it was removed from the group. `membership` is the index of the committed membership that
// does not contain it. Ids are never reused, so this message is also valid in later terms.
struct Removed {
  Index membership;
};
// A follower asks for the index that must be applied before its waiting reads are answered. The answer, ReadIndex,
// repeats the random number of the attempt, so an answer to an earlier attempt is recognised (P37).
struct RequestReadIndex {
  std::uint64_t attempt = 0;
};
struct ReadIndex {
  std::uint64_t attempt = 0;
  Index index;
};
// The receiver needs entries that the leader has dropped, and must fetch a snapshot instead. The leader repeats the
// offer while the receiver answers heartbeats and lacks entries before the leader's log. Answered by Appended: at once
// if the receiver has the entries of the snapshot already, else after the snapshot is installed.
struct OfferSnapshot {
  Position last;
};

// The sender has lost entries that it had acknowledged, and its log now ends at `last`. The leader forgets these
// acknowledgements and sends the entries again. It answers with a ReadIndex: the log of the sender is complete when it
// is committed and durable there up to that index (lost_entries.cc). A repetition has the same `attempt`.
struct LostEntries {
  std::uint64_t attempt = 0;
  Position last;
};

// The entries up to `index` are committed. Only for a member that should learn this sooner than from the next Append or
// Heartbeat (Announce in input.h). It has no answer.
struct Committed {
  Index index;
};

using Body = std::variant<RequestPreVote, PreVote, RequestVote, Vote, Append, Appended, AppendRejected, Heartbeat,
                          HeartbeatReply, StaleTerm, TimeoutNow, Removed, RequestReadIndex, ReadIndex, OfferSnapshot,
                          LostEntries, Committed>;

// The role that handles a message. In another role the message is out of date and is dropped. All other messages are
// handled in every role.
template <class T, class... Types>
concept OneOf = (std::same_as<T, Types> || ...);
template <class T>
concept ForFollower = OneOf<T, Append, Heartbeat, OfferSnapshot, TimeoutNow, ReadIndex, Committed>;
template <class T>
concept ForCandidate = OneOf<T, PreVote, Vote>;
template <class T>
concept ForLeader = OneOf<T, Appended, AppendRejected, HeartbeatReply, RequestReadIndex, LostEntries>;

struct Message {
  NodeId from;
  NodeId to;
  Term term;
  Body body;
};

// True for messages that only the leader of their term sends.
[[nodiscard]] inline bool is_of_leader(const Message& message) {
  return std::holds_alternative<Append>(message.body) || std::holds_alternative<Heartbeat>(message.body) ||
         std::holds_alternative<OfferSnapshot>(message.body);
}

}  // namespace zraft::raft
