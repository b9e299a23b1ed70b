// SPDX-License-Identifier: Apache-2.0
//
// See session_table.h.
#include "zraft/session/session_table.h"

#include <algorithm>
#include <string>

#include "zraft/base/digest.h"
#include "zraft/node/settled.h"

namespace zraft::session {
namespace {

// Ids stay below 2^53 (kv/revisions.h), also with the indexes of a restored group.
constexpr std::uint64_t id_offset_step_max = std::uint64_t{1} << 40;
constexpr std::uint64_t id_offset_max = std::uint64_t{1} << 52;

ClusterTime operator+(ClusterTime time, Duration duration) { return {time.ns + duration.ns}; }

bool refuse_write(node::Outcome& outcome, Code code, std::string text) {
  outcome.refusal = {code, std::move(text)};
  return false;
}

}  // namespace

const SessionState* SessionTable::find(SessionId session) const {
  const auto found = sessions_.find(session);
  return found == sessions_.end() ? nullptr : &found->second;
}

void SessionTable::set_version(raft::Version version, std::uint32_t program_version) {
  version_ = version;
  program_version_ = program_version;
  if (changes_ != nullptr) changes_->has_version = true;
}

bool SessionTable::may_use(SessionId session, BytesView client) const {
  const SessionState* state = client.empty() ? nullptr : find(session);
  return state == nullptr || state->owner.empty() || state->owner == client;
}

Result<SessionId> SessionTable::open(const Open& open, BytesView owner, raft::Index index, ClusterTime now) {
  if (const auto known = by_nonce_.find(open.nonce); known != by_nonce_.end()) {
    if (known->second <= last_former_) {
      return fail(Code::session_expired, "the session has ended with the recovery of the group; open a new session");
    }
    see(known->second, sessions_.at(known->second), now);
    return known->second;
  }
  if (sessions_.size() >= sessions_max) {
    return fail(Code::busy, "cannot open a session: the group already has " + std::to_string(sessions_max) +
                                " sessions; close some of them");
  }
  if (id_offset_ == 0 && version_ >= versions::v12) {
    raise_id_offset(mix(mix(mix(0, open.nonce[0]), open.nonce[1]), static_cast<std::uint64_t>(now.ns)));
  }
  const SessionId session{id_offset_ + index.value};
  const Duration timeout = Duration::milliseconds(open.timeout_ms);
  insert(session, {.nonce = open.nonce,
                   .owner = std::string(owner),
                   .timeout = timeout,
                   .seen = now,
                   .deadline = now + timeout,
                   .replies = {}});
  changed(session);
  return session;
}

SessionId SessionTable::id_of(SessionId session) const {
  if (!node::is_alias(session) || version_ < versions::v12) return session;
  const auto known = by_nonce_.find(nonce_of(session));
  return known == by_nonce_.end() ? session : known->second;
}

// If the session had been opened before, that was after `opening.after`, and it has ended since. So it is new if no
// session with an alias has ended that was opened so late. Otherwise it may be new too, but the table cannot tell.
bool SessionTable::may_open(SessionId alias, const node::Opening& opening, raft::Index index) const {
  if (!node::is_alias(alias) || version_ < versions::v12 || by_nonce_.contains(nonce_of(alias))) return false;
  return opening.after < index && last_ended_.value <= id_offset_ + opening.after.value;
}

void SessionTable::raise_id_offset(std::uint64_t random) {
  id_offset_ = std::min(id_offset_ + 1 + (random % id_offset_step_max), id_offset_max);
  if (changes_ != nullptr) changes_->has_life = true;
}

// The lost entries may have opened sessions, whose indexes are used again.
void SessionTable::begin_life(std::uint64_t random, raft::Index index) {
  if (!sessions_.empty()) last_former_ = sessions_.rbegin()->first;
  raise_id_offset(random);
  last_ended_ = {id_offset_ + index.value};
}

void SessionTable::insert(SessionId session, SessionState state) {
  extended_ += state.is_extended ? 1 : 0;
  replies_ += state.replies.size();
  reply_bytes_ += state.reply_bytes;
  by_nonce_.emplace(state.nonce, session);
  by_deadline_.emplace(state.deadline, session);
  sessions_.emplace(session, std::move(state));
}

SessionState SessionTable::remove(std::map<SessionId, SessionState>::iterator session) {
  SessionState state = std::move(session->second);
  extended_ -= state.is_extended ? 1 : 0;
  replies_ -= state.replies.size();
  reply_bytes_ -= state.reply_bytes;
  by_nonce_.erase(state.nonce);
  by_deadline_.erase({state.deadline, session->first});
  sessions_.erase(session);
  return state;
}

void SessionTable::see(SessionId session, SessionState& state, ClusterTime now) {
  if (state.seen == now && !state.is_extended) return;  // by another entry of the same batch
  state.seen = now;
  if (std::exchange(state.is_extended, false)) --extended_;
  set_deadline(session, state, std::max(state.deadline, now + state.timeout));
}

void SessionTable::set_deadline(SessionId session, SessionState& state, ClusterTime deadline) {
  auto place = by_deadline_.extract({state.deadline, session});
  state.deadline = deadline;
  place.value().first = deadline;
  by_deadline_.insert(std::move(place));
  changed(session);
}

// Ignores a smaller number than before: it comes from a delayed message.
void SessionTable::acknowledge(SessionId session, SessionState& state, std::uint64_t acknowledged) {
  if (acknowledged <= state.acknowledged) return;
  state.acknowledged = acknowledged;
  std::size_t bytes = 0;
  replies_ -= state.replies.erase_up_to(acknowledged, [&](std::uint64_t sequence, const StoredReply& reply) {
    bytes += reply.bytes();
    state.unkept_bytes -= reply.unkept_bytes();
    if (changes_ != nullptr) changes_->replies.emplace(session, sequence);
  });
  reply_bytes_ -= bytes;
  state.reply_bytes -= bytes;
  changed(session);
}

bool SessionTable::keep_alive(const Alive& alive, ClusterTime now) {
  const auto found = sessions_.find(alive.session);
  if (found == sessions_.end() || alive.session <= last_former_) return false;
  see(alive.session, found->second, now);
  acknowledge(alive.session, found->second, alive.acknowledged);
  found->second.replies.shrink();
  return true;
}

bool SessionTable::close(SessionId session) {
  const auto found = sessions_.find(session);
  if (found == sessions_.end()) return false;
  for (const auto& [sequence, reply] : found->second.replies) changed(session, sequence);
  const Nonce nonce = remove(found).nonce;
  if (id_offset_ != 0 && node::is_alias({nonce[0]}) && nonce == nonce_of({nonce[0]}) && last_ended_ < session) {
    last_ended_ = session;
    if (changes_ != nullptr) changes_->has_life = true;
  }
  changed(session);
  return true;
}

bool SessionTable::expire(const Expire& expire, ClusterTime now) {
  const SessionState* state = find(expire.session);
  if (state == nullptr || expire.seen < state->seen || now < state->deadline) return false;
  return close(expire.session);
}

// Clients cannot send keep-alives while there is no leader, so each session gets its whole timeout again. Only once:
// otherwise frequent changes of the leader would keep the sessions of dead clients open.
void SessionTable::begin_term(ClusterTime now) {
  for (auto& [session, state] : sessions_) {
    if (state.is_extended) continue;
    state.is_extended = true;
    ++extended_;
    set_deadline(session, state, std::max(state.deadline, now + state.timeout));
  }
}

Result<SessionTable::Entered*> SessionTable::enter(const Write& write, ClusterTime now) {
  const auto found = sessions_.find(write.session);
  if (found == sessions_.end() || write.session <= last_former_) {
    return fail(Code::session_expired,
                "unknown session " + std::to_string(write.session.value) +
                    ": it has expired or was closed, and the write was not applied; open a new session");
  }
  see(found->first, found->second, now);
  acknowledge(found->first, found->second, write.acknowledged);
  return &*found;
}

bool SessionTable::decide(const SessionState& state, const Write& write, node::Outcome& outcome) const {
  if (write.sequence <= state.acknowledged) {
    return refuse_write(outcome, Code::bad_request,
                        "cannot repeat the answer to write " + std::to_string(write.sequence) +
                            " of the session: the client has acknowledged it already");
  }
  if (const StoredReply* known = state.replies.find(write.sequence)) {
    if (known->refusal.code == Code::ok) outcome.result = known->result;
    outcome.refusal = known->refusal;
    outcome.repeats = known->index;
    return false;
  }
  if (write.is_ordered && state.replies.from(write.sequence) != state.replies.end()) {
    return refuse_write(outcome, Code::bad_request, "the write is too late: a later one has skipped it");
  }
  const bool follows_acknowledged = write.sequence - 1 - state.acknowledged <= write.skipped;
  if (write.is_ordered && !follows_acknowledged && !state.replies.contains(write.sequence - 1 - write.skipped)) {
    return refuse_write(outcome, Code::busy,
                        "the write before it is not applied yet; send the writes again in their order");
  }
  // The oldest unacknowledged write is always accepted. Otherwise a client whose later writes were answered first
  // could never acknowledge anything.
  if (write.sequence == state.acknowledged + 1 || !is_full(state)) return true;
  outcome.cause = node::Cause::session_is_full;
  return refuse_write(outcome, Code::busy,
                      Bytes(node::session_is_full) + ": " + std::to_string(state.replies.size()) +
                          "; acknowledge them and retry the write");
}

void SessionTable::fill(SessionState& state, StoredReply& reply, BytesView result, const Error* refusal) {
  reply.result = result;
  if (refusal != nullptr) reply.refusal = *refusal;
  reply_bytes_ += reply.bytes();
  state.reply_bytes += reply.bytes();
  state.unkept_bytes += reply.unkept_bytes();
}

void SessionTable::note_change(SessionId session, std::uint64_t sequence) {
  if (touched_) touched_->insert(session);
  if (changes_ != nullptr) changes_->replies.emplace(session, sequence);
}

node::Sessions SessionTable::look(ClusterTime now) const {
  node::Sessions sessions{.overdue = {}, .next = {}, .open = sessions_.size()};
  sessions.has_silent = extended_ > 0;
  for (const auto& [deadline, session] : by_deadline_) {
    const bool is_shown = sessions.first.size() < node::sessions_shown;
    if (is_shown) sessions.first.push_back({session, sessions_.at(session).timeout});
    if (deadline <= now) {
      sessions.overdue.push_back({session, sessions_.at(session).seen});
    } else if (!sessions.next) {
      sessions.next = deadline;
    }
    if (!is_shown && sessions.next) break;
  }
  return sessions;
}

}  // namespace zraft::session
