// SPDX-License-Identifier: Apache-2.0
//
// See session_checker.h.
#include "sim/session_checker.h"

#include <variant>

#include "sim/world.h"
#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/kv/revisions.h"
#include "zraft/node/large_state.h"

namespace zraft::sim {

namespace {

using node::SessionId;

// The whole state of a member is compared only at every eighth entry, because this is slow. A difference is still
// found, because it does not disappear.
constexpr std::uint64_t digested_each = 8;

std::uint32_t checksum_of(const std::vector<node::Change>& changes) {
  std::uint32_t sum = 0;
  for (const node::Change& change : changes) {
    sum = crc32c(change.key, sum);
    sum = crc32c("=", sum);
    sum = crc32c(change.event, sum);
    sum = crc32c(";", sum);
  }
  return sum;
}

const IndexedKv& keys_of(const session::SessionMachine& machine) {
  return dynamic_cast<const IndexedKv&>(machine.machine());
}

std::uint64_t digest_of(const session::SessionMachine& machine) {
  const Inspection inspection;
  return keys_of(machine).digest() ^ (std::uint64_t{crc32c(machine.table().encode())} << 16);
}

// A store that cannot read a value fails the entry that it is at, which may have touched its session already, and the
// member stops. The entries before it are still reported.
bool has_lost_a_value(const session::SessionMachine& machine) {
  const node::LargeState* const state = const_cast<session::SessionMachine&>(machine).large_state();
  return state != nullptr && state->damage();
}

std::string shown(const std::vector<node::Change>& changes) {
  std::string text;
  for (const node::Change& change : changes) text += (text.empty() ? "" : ", ") + change.key;
  return text.empty() ? "nothing" : text;
}

std::string name_of(SessionId session) { return "session " + std::to_string(session.value); }

}  // namespace

const SessionChecker::Effect* SessionChecker::effect_of(SessionId session, std::uint64_t sequence) const {
  const auto found = effects_.find({session, sequence});
  return found == effects_.end() ? nullptr : &found->second;
}

// --- checks of a member ---

void SessionChecker::on_applied(raft::NodeId member, const raft::Record& record, const node::Outcome& outcome,
                                const session::SessionMachine* machine) {
  const raft::Index index = record.index();
  const std::string where = "member " + std::to_string(member.value) + " at index " + std::to_string(index.value);
  if (next(steps_.last()) < index)
    return broken("I13: " + where + " applied an entry before any member had applied all entries before it");
  const bool is_first = steps_.last() < index;
  if (is_first) step(member, record, outcome);
  const bool is_newest = index == steps_.last();
  Step& known = steps_[index];
  if (outcome.ended != known.ended || checksum_of(outcome.changes) != known.changes) {
    return broken("I13: " + where + " had a different result than the first member that applied the entry");
  }
  if (machine == nullptr || keys_of(*machine).index() != index || has_lost_a_value(*machine)) return;
  if (is_first) {
    check_sessions(where, machine->table());
    check_keys(where, *machine);
  }
  if (index.value % digested_each != 0) return;
  const std::uint64_t digest = digest_of(*machine);
  if (!known.digest) known.digest = digest;
  if (*known.digest != digest) {
    broken("I13: " + where + " has different sessions or keys than another member had there");
    if (is_newest) check_sessions(where, machine->table());
    if (is_newest) check_keys(where, *machine);
  }
}

void SessionChecker::on_installed(raft::NodeId member, raft::Index index, const session::SessionMachine& machine) {
  const std::string where = "member " + std::to_string(member.value) + " with a snapshot up to " +
                            std::to_string(index.value);
  if (index == raft::Index{} || !steps_.has(index))
    return broken("I13: " + where + ": no member has applied entries up to this index");
  const auto& known = steps_[index].digest;
  if (known && *known != digest_of(machine))
    broken("I13: " + where + " has different sessions or keys than another member had there");
}

void SessionChecker::step(raft::NodeId member, const raft::Record& record, const node::Outcome& outcome) {
  const std::uint64_t index = record.index().value;
  const std::string where = "member " + std::to_string(member.value) + " at index " + std::to_string(index);
  opened_ = outcome.opened.session;
  Done done = carry_out(record);
  if (outcome.ended != done.ended) {
    broken("I29: " + where + ": " +
           (outcome.ended == SessionId{} ? name_of(done.ended) + " did not end but should have"
                                         : name_of(outcome.ended) + " ended but should not have"));
  }
  if (outcome.changes != done.changes) {
    const char* law = done.ended != SessionId{} ? "I30: " : done.is_repeated ? "I27: " : "I13: ";
    broken(law + where + " changed " + shown(outcome.changes) + ", but should have changed " + shown(done.changes));
  }
  check_versions(index, outcome.changes);
  steps_.push_back({.ended = done.ended, .changes = checksum_of(done.changes), .digest = {}});
  if (done.ended != SessionId{}) ++counts_[done.by_expiry ? "sessions expired" : "sessions closed"];
  if (done.ended != SessionId{}) counts_["ephemeral keys deleted"] += done.changes.size();
  if (done.is_repeated) ++counts_["session writes repeated"];
  const News news{.index = index, .ended = done.ended, .by_expiry = done.by_expiry, .changes = &done.changes};
  if (listener_) listener_(news);
  if (!done.changes.empty()) changes_.emplace(index, std::move(done.changes));
}

void SessionChecker::check_versions(std::uint64_t index, const std::vector<node::Change>& changes) {
  for (const node::Change& change : changes) {
    const auto event = kv::decode_event(change.event);
    if (!event) return broken("I40: the event of index " + std::to_string(index) + " is invalid");
    const std::uint64_t version = std::visit([](const auto& any) { return any.version; }, *event);
    if (version <= versions_[change.key]) {
      broken("I31: " + change.key + " has version " + std::to_string(version) + " after version " +
             std::to_string(versions_[change.key]));
    }
    versions_[change.key] = version;
  }
}

void SessionChecker::check_sessions(const std::string& where, const session::SessionTable& table) {
  for (const auto& [session, state] : table.all()) {
    const auto known = alive_.find(session);
    if (known == alive_.end()) {
      broken((is_over(session) ? "P78: " : "I29: ") + where + " has " + name_of(session) + ", which has ended");
      continue;
    }
    const Session& model = known->second;
    if (state.nonce != model.nonce) broken("P80: " + where + " has another nonce for " + name_of(session));
    if (state.seen != model.seen || state.deadline != model.deadline()) {
      broken("I29: " + where + " has another deadline for " + name_of(session) + ": " +
             std::to_string(state.deadline.ns) + ", not " + std::to_string(model.deadline().ns));
    }
    bool is_same = state.acknowledged == model.acknowledged && state.replies.size() == model.answers.size();
    for (const auto& [sequence, reply] : state.replies) {
      const auto answer = model.answers.find(sequence);
      const bool is_dropped = reply.refusal.code == Code::too_large && table.version() >= versions::v12;
      is_same = is_same && answer != model.answers.end() &&
                (is_dropped ? effect_of(session, sequence)->may_be_dropped : answer->second == reply.result);
    }
    if (!is_same) broken("I27: " + where + " would answer differently in " + name_of(session) + " than before");
  }
  for (const auto& [session, model] : alive_) {
    if (table.find(session) == nullptr) broken("I29: " + where + " does not have " + name_of(session));
  }
}

void SessionChecker::check_keys(const std::string& where, const session::SessionMachine& machine) {
  const Inspection inspection;
  const auto answer = machine.query(kv::encode(kv::Query(kv::Scan{})));
  const auto page = answer ? kv::decode_answer(answer->result) : fail(answer);
  CHECK(page && std::holds_alternative<kv::Page>(*page), "a scan of all keys was not answered");
  std::map<Bytes, KvModel::Item> items;
  for (const auto& item : std::get<kv::Page>(*page).items) {
    if (item.owner != 0 && !alive_.contains({item.owner})) {
      broken("I30: " + where + " has the key " + item.key + " of " + name_of({item.owner}) + ", which has ended");
    }
    items[item.key] = {.version = item.version, .value = item.value, .owner = item.owner};
  }
  CHECK(!std::get<kv::Page>(*page).more, "the keys of the simulator must fit into one answer");
  if (items != keys_.items()) broken("I13: " + where + " has different keys than the model");
}

// --- the model ---

SessionChecker::Done SessionChecker::carry_out(const raft::Record& record) {
  switch (record.type()) {
    case raft::EntryType::noop:
      for (auto& [session, state] : alive_) {
        if (!state.term_began) state.term_began = record.time();
      }
      return {};
    case raft::EntryType::membership:
    case raft::EntryType::version: return {};
    case raft::EntryType::command:
      // The upkeep of the store changes no key, and must not begin a history.
      if ((keys_.is_counted() ? kv::is_revision_command : kv::is_configure)(record.payload())) return {};
      return {.ended = {}, .changes = keys_.apply(record.index().value, record.payload(), 0).changes};
    case raft::EntryType::session: break;
  }
  const auto entry = session::decode_entry(record.payload());
  CHECK(entry.has_value(), "an entry of the session layer is invalid");
  return std::visit([&](const auto& any) { return on(any, record); }, *entry);
}

// The model keeps all answers, so its sum is at least that of a member.
bool SessionChecker::may_drop(BytesView answer) const {
  if (answer.size() <= session::small_reply_bytes) return false;
  std::size_t bytes = answer.size();
  for (const auto& [id, session] : alive_) {
    for (const auto& [sequence, kept] : session.answers) bytes += kept.size();
  }
  const auto outcome = kv::decode_outcome(answer);
  return bytes > session::few_replies_bytes && outcome && std::holds_alternative<kv::Conflict>(*outcome);
}

void SessionChecker::see(Session& session, ClusterTime now) {
  session.seen = now;
  session.term_began.reset();
}

void SessionChecker::acknowledge(Session& session, std::uint64_t acknowledged) {
  session.acknowledged = std::max(session.acknowledged, acknowledged);
  session.answers.erase(session.answers.begin(), session.answers.upper_bound(session.acknowledged));
}

SessionChecker::Done SessionChecker::on(const session::Open& open, const raft::Record& record) {
  for (auto& [id, session] : alive_) {
    if (session.nonce != open.nonce) continue;
    ++counts_["session openings repeated"];
    see(session, record.time());
    return {};
  }
  ++counts_["sessions opened"];
  if (alive_.contains(opened_) || is_over(opened_)) broken("P80: " + name_of(opened_) + " was opened twice");
  alive_[opened_] = {
      .nonce = open.nonce, .timeout = Duration::milliseconds(open.timeout_ms), .seen = record.time(), .answers = {}};
  return {};
}

SessionId SessionChecker::id_of(SessionId session) const {
  const auto known = aliases_.find(session);
  return known == aliases_.end() ? session : known->second;
}

SessionChecker::Done SessionChecker::on(const session::KeepAlive& keep_alive, const raft::Record& record) {
  for (const session::Alive& alive : keep_alive.sessions) {
    const auto found = alive_.find(id_of(alive.session));
    if (found == alive_.end()) continue;
    see(found->second, record.time());
    acknowledge(found->second, alive.acknowledged);
  }
  return {};
}

SessionChecker::Done SessionChecker::on(const session::Close& close, const raft::Record& record) {
  if (!alive_.contains(id_of(close.session))) return {};
  return end(id_of(close.session), record.index().value);
}

SessionChecker::Done SessionChecker::on(const session::Expire& expire, const raft::Record& record) {
  const auto found = alive_.find(expire.session);
  if (found == alive_.end()) return {};
  if (expire.seen < found->second.seen || record.time() < found->second.deadline()) {
    ++counts_["session expiries ignored"];
    return {};
  }
  Done done = end(expire.session, record.index().value);
  done.by_expiry = true;
  return done;
}

SessionChecker::Done SessionChecker::end(SessionId session, std::uint64_t index) {
  alive_.erase(session);
  over_.insert(session);
  return {.ended = session, .changes = keys_.end(index, session.value).changes};
}

SessionChecker::Done SessionChecker::on(session::Write write, const raft::Record& record) {
  // A member may refuse to open the session, but must never open it a second time.
  if (write.opening && opened_ != SessionId{}) {
    if (!aliases_.try_emplace(write.session, opened_).second) broken("I27: a late write has opened its session again");
    on(session::Open{.nonce = session::nonce_of(write.session), .timeout_ms = write.opening->timeout_ms}, record);
    ++counts_["sessions opened by a write"];
  }
  write.session = id_of(write.session);
  const auto found = alive_.find(write.session);
  if (found == alive_.end()) {
    ++counts_["session writes after the end"];
    return {};
  }
  Session& session = found->second;
  see(session, record.time());
  acknowledge(session, write.acknowledged);
  if (write.sequence <= session.acknowledged) {
    ++counts_["session writes too late"];
    return {};
  }
  if (session.answers.contains(write.sequence)) return {.ended = {}, .is_repeated = true, .changes = {}};
  if (write.is_ordered && session.answers.upper_bound(write.sequence) != session.answers.end()) {
    ++counts_["ordered writes after they were skipped"];
    return {};
  }
  const std::uint64_t before = write.sequence - 1 - std::min<std::uint64_t>(write.skipped, write.sequence - 1);
  if (write.is_ordered && before > session.acknowledged && !session.answers.contains(before)) {
    ++counts_["ordered writes too early"];
    return {};
  }
  if (write.is_ordered) ++counts_["ordered writes"];
  if (write.skipped > 0) ++counts_["ordered writes that skip others"];
  if (write.is_ordered && write.sequence - 1 > write.acknowledged) ++counts_["ordered writes behind one in flight"];
  const std::uint64_t index = record.index().value;
  KvModel::Effect effect = keys_.apply(index, write.command, write.is_ephemeral ? write.session.value : 0);
  const bool may_be_dropped = may_drop(effect.answer);
  session.answers[write.sequence] = effect.answer;
  ++counts_["session writes"];
  Effect first{index, std::move(effect.answer), write.is_ordered, may_be_dropped};
  const bool is_new = effects_.try_emplace({write.session, write.sequence}, std::move(first)).second;
  if (!is_new) broken("I27: a write of " + name_of(write.session) + " took effect twice");
  const auto later = effects_.upper_bound({write.session, write.sequence});
  if (expects_order_ && later != effects_.end() && later->first.first == write.session) {
    broken("I59: a write of " + name_of(write.session) + " took effect after a later one");
  }
  return {.ended = {}, .changes = std::move(effect.changes)};
}

}  // namespace zraft::sim
