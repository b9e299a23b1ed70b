// SPDX-License-Identifier: Apache-2.0
//
// The open sessions, their deadlines and their stored replies. Only committed entries change the table, so it is the
// same at every member (thesis 6.3; P74, P75, P79). All times are cluster time. Invariants:
// - A session ends only by an entry, never by the passing of time alone.
// - A reply is kept until its client acknowledges it. If there are too many, further writes are refused (P79).
// - A new leader gives each session its whole timeout again, once until the session is seen again (P77).
// - Since version 12, a session belongs to one life of a group. Each life adds a random offset to its ids, and after a
//   recovery, earlier sessions can only end.
// - A late copy of a write never opens its session again (may_open).
//
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "zraft/base/codec.h"
#include "zraft/base/numbered_queue.h"
#include "zraft/base/versions.h"
#include "zraft/node/machine.h"
#include "zraft/session/entry.h"

namespace zraft::session {

// These limits must be the same at all members, or their answers would differ.
constexpr std::size_t sessions_max = 1'000'000;
constexpr std::size_t replies_max = 1'024;  // unacknowledged replies of one session
constexpr std::size_t replies_max_v11 = 8'192;  // the same since version 11 of the group
// A write is accepted while the session's replies are smaller than this. The oldest unacknowledged write is always
// accepted.
constexpr std::size_t reply_bytes_max = std::size_t{1} << 20;
// A session keeps a declined result if it is small, or if all sessions of the group keep little. Otherwise idle
// sessions could fill the memory with copies of one value.
constexpr std::size_t small_reply_bytes = std::size_t{4} << 10;
constexpr std::size_t few_replies_bytes = std::size_t{64} << 10;
// Since version 13: like reply_bytes_max, for the results that were not kept. The leader holds those of a batch until
// its end, so small writes could otherwise fill its memory.
constexpr std::size_t unkept_bytes_max = std::size_t{4} << 20;

constexpr std::size_t session_bytes = 384;  // in the table, without its replies

[[nodiscard]] constexpr Nonce nonce_of(SessionId alias) { return {alias.value, 0}; }

// The answer to a write.
struct StoredReply {
  Bytes result;  // with a refusal: empty, or the size of a result that was not kept, as u64
  Error refusal = {};
  raft::Index index = {};  // of the entry that has applied the write; 0 before version 11
  [[nodiscard]] std::size_t bytes() const { return result.size() + refusal.text.size(); }
  [[nodiscard]] std::size_t unkept_bytes() const { return refusal.code == Code::ok ? 0 : Decoder(result).u64(); }
  friend bool operator==(const StoredReply&, const StoredReply&) = default;
};

struct SessionState {
  Nonce nonce{};
  std::string owner;  // the client that opened it, by the name in its certificate; empty: any client may use it
  Duration timeout;
  ClusterTime seen;          // time of the last entry of the session
  ClusterTime deadline;      // the session may be ended from then on
  bool is_extended = false;  // a new leader has extended the deadline since `seen`
  std::uint64_t acknowledged = 0;
  NumberedQueue<StoredReply> replies;  // by sequence, all above `acknowledged`
  std::size_t reply_bytes = 0;
  std::size_t unkept_bytes = 0;
};

class SessionTable {
 public:
  // `keeps_session_records`: take_session_records() is used.
  explicit SessionTable(bool keeps_session_records)
      : changes_(keeps_session_records ? std::make_unique<Changes>() : nullptr) {}

  [[nodiscard]] std::size_t size() const { return sessions_.size(); }
  [[nodiscard]] std::size_t reply_bytes() const { return reply_bytes_; }  // of all sessions
  [[nodiscard]] std::size_t memory() const {
    return size() * session_bytes + replies_ * sizeof(StoredReply) + reply_bytes_;
  }
  [[nodiscard]] const SessionState* find(SessionId session) const;
  [[nodiscard]] const std::map<SessionId, SessionState>& all() const { return sessions_; }

  // The version of the group. It is here because each snapshot contains this table.
  [[nodiscard]] raft::Version version() const { return version_; }
  [[nodiscard]] std::uint32_t program_version() const { return program_version_; }
  void set_version(raft::Version version, std::uint32_t program_version = 0);

  // True if the client may use the session, or the session does not exist. `client`: see Sent.
  [[nodiscard]] bool may_use(SessionId session, BytesView client) const;

  // Returns the open session with this nonce, or opens a new one. Errors: busy, session_expired.
  [[nodiscard]] Result<SessionId> open(const Open& open, BytesView owner, raft::Index index, ClusterTime now);
  // The id of the open session with this alias (node/opening.h). Any other number is returned as it is.
  [[nodiscard]] SessionId id_of(SessionId session) const;
  // Whether the write at `index` may open the session with this alias.
  [[nodiscard]] bool may_open(SessionId alias, const node::Opening& opening, raft::Index index) const;
  // Returns false if the session does not exist, or is of a former life.
  bool keep_alive(const Alive& alive, ClusterTime now);
  // Removes the session. Returns false if it does not exist. If true, the caller must also end it in the state machine.
  bool close(SessionId session);
  // The same, but only if the deadline has passed and the session was not seen after `expire.seen`.
  bool expire(const Expire& expire, ClusterTime now);
  void begin_term(ClusterTime now);
  // The group was recovered. Its sessions may have lost acknowledged writes, so they take no more. They keep their
  // ephemeral data until their deadline, because their clients count on that.
  void begin_life(std::uint64_t random, raft::Index index);

  // --- the steps of a write. The writes of a batch share the first one ---

  // Counts the write as a sign of life, and forgets the replies that it acknowledges. Returns its session, which is
  // valid until a session ends. Errors: session_expired.
  using Entered = std::map<SessionId, SessionState>::value_type;
  [[nodiscard]] Result<Entered*> enter(const Write& write, ClusterTime now);
  // If the write is not to be applied, because it is repeated or refused, puts its answer into `outcome`.
  [[nodiscard]] bool is_to_apply(const Entered& session, const Write& write, node::Outcome& outcome) const {
    return continues(session.second, write.sequence) || decide(session.second, write, outcome);
  }
  // Keeps the answer of a write that was applied.
  void keep_reply(Entered& session, std::uint64_t sequence, raft::Index index, BytesView result,
                  const Error* refusal = nullptr) {
    StoredReply& reply = session.second.replies.insert(sequence);
    reply.index = index;
    ++replies_;
    changed(session.first, sequence);
    if (!result.empty() || refusal != nullptr) fill(session.second, reply, result, refusal);
  }

  [[nodiscard]] node::Sessions look(ClusterTime now) const;

  // Converts the whole table to bytes, which are the same at every member (docs/snapshot_format.md), and back.
  // Errors: corrupt, unsupported.
  [[nodiscard]] Bytes encode() const;
  [[nodiscard]] static Result<SessionTable> decode(BytesView bytes, bool keeps_session_records);

  // Notes from now on which sessions change, and forgets those that have changed so far.
  void begin_changes() { touched_.emplace(); }
  // Encodes what has changed since begin_changes(), which followed the entry `since`. Requires: version 11 or later.
  [[nodiscard]] Bytes encode_changes(raft::Index since) const;
  // Accepts any input. Errors: corrupt.
  [[nodiscard]] Result<> apply_changes(BytesView bytes);

  // Returns the changes since the last call, for a state machine that keeps its state on disk.
  [[nodiscard]] std::vector<node::SessionRecord> take_session_records();
  // Restores one record. Called for all records in the order of their keys. Errors: corrupt.
  Result<> load_session_records(BytesView key, BytesView value);

 private:
  // Changes since the last take_session_records().
  struct Changes {
    std::set<SessionId> sessions;
    std::set<std::pair<SessionId, std::uint64_t>> replies;
    bool has_version = false;
    bool has_life = false;
  };

  // The usual case: the write follows the last applied one, and the session has room.
  [[nodiscard]] bool continues(const SessionState& state, std::uint64_t sequence) const {
    return !state.replies.empty() && state.replies.is_after_last(sequence) && !is_full(state);
  }
  [[nodiscard]] bool is_full(const SessionState& state) const {
    const std::size_t count_max = version_ >= versions::v11 ? replies_max_v11 : replies_max;
    return state.replies.size() >= count_max || state.reply_bytes >= reply_bytes_max ||
           state.unkept_bytes >= unkept_bytes_max;
  }
  [[nodiscard]] bool decide(const SessionState& state, const Write& write, node::Outcome& outcome) const;
  void fill(SessionState& state, StoredReply& reply, BytesView result, const Error* refusal);
  void raise_id_offset(std::uint64_t random);
  void see(SessionId session, SessionState& state, ClusterTime now);
  void set_deadline(SessionId session, SessionState& state, ClusterTime deadline);
  void acknowledge(SessionId session, SessionState& state, std::uint64_t acknowledged);
  void insert(SessionId session, SessionState state);
  SessionState remove(std::map<SessionId, SessionState>::iterator session);
  [[nodiscard]] std::uint16_t format() const;
  void changed(SessionId session);
  void changed(SessionId session, std::uint64_t sequence) {
    if (touched_ || changes_ != nullptr) note_change(session, sequence);
  }
  void note_change(SessionId session, std::uint64_t sequence);

  raft::Version version_ = versions::v3;
  std::uint32_t program_version_ = 0;
  std::uint64_t id_offset_ = 0;  // an id is an index plus this; 0: not drawn yet
  SessionId last_former_;        // the sessions up to this one are of a former life
  SessionId last_ended_;         // no session with an alias and a later id has ended
  std::map<SessionId, SessionState> sessions_;
  std::map<Nonce, SessionId> by_nonce_;
  std::set<std::pair<ClusterTime, SessionId>> by_deadline_;
  std::size_t extended_ = 0;  // the sessions with is_extended
  std::size_t replies_ = 0;
  std::size_t reply_bytes_ = 0;
  std::unique_ptr<Changes> changes_;  // null if they are not needed
  std::optional<std::set<SessionId>> touched_;  // see begin_changes()
};

}  // namespace zraft::session
