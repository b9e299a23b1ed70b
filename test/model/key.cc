// SPDX-License-Identifier: Apache-2.0
//
// Each structure is taken apart by a structured binding, which must name all its fields. When you add a field, put it
// into the key, or say here why no rule can tell two states apart by it.
//
// A time enters the key as its distance from the present, capped at the longest duration with which a rule compares it.
// The id of a write enters as its distance from the id of the last completed write.
#include "test/model/key.h"

#include <algorithm>
#include <concepts>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <type_traits>

// A structured binding needs access to each field, and GCC does not give it with -fno-access-control.
#ifdef __clang__
#pragma clang diagnostic ignored "-Wkeyword-macro"
#endif
#define private public
#include "zraft/raft/core.h"
#undef private

#include "test/model/member.h"

namespace zraft::model {
namespace {

using namespace raft;

class Key {
 public:
  explicit Key(const Bounds& bounds)
      : has_pace_(bounds.needs_pace()),
        has_long_times_(bounds.needs_long_times()),
        has_clock_(bounds.clocks == Clocks::common),
        has_leases_(bounds.has_leases),
        has_quiescence_(bounds.has_quiescence),
        has_old_log_(bounds.has_old_log),
        has_narrow_window_(bounds.has_narrow_window),
        needs_has_had_leader_(bounds.allows(Kind::replace) || bounds.allows(Kind::look)) {}

  void put(const auto&... values) { (add(values), ...); }
  std::string text;

 private:
  void add(std::integral auto number) {
    auto rest = static_cast<std::uint64_t>(number);
    for (; rest >= 0x80; rest >>= 7) text.push_back(static_cast<char>(rest | 0x80));
    text.push_back(static_cast<char>(rest));
  }
  template <class Enum>
    requires std::is_enum_v<Enum>
  void add(Enum value) {
    add(std::to_underlying(value));
  }
  template <class Tag>
  void add(Number<Tag> number) {
    add(number.value);
  }
  template <class T>
  void add(const std::optional<T>& value) {
    add(value.has_value());
    if (value) add(*value);
  }
  template <class... Types>
  void add(const std::variant<Types...>& value) {
    add(value.index());
    std::visit([this](const auto& one) { this->add(one); }, value);
  }
  template <std::ranges::range Range>
  void add(const Range& all) {
    add(std::ranges::distance(all));
    for (const auto& one : all) add(one);
  }
  void add(Index index) { add(index.value); }
  void add(Duration duration) { add(duration.to_milliseconds()); }
  void add(Position position) { put(position.term, position.index); }
  void add_set(std::vector<NodeId> ids) {
    std::ranges::sort(ids);
    add(ids);
  }
  void add_age(Instant time, std::int64_t timeouts = 1) { add(std::min(now_ - time, timeout_ * timeouts)); }
  void add_due(Instant time) { add(std::max(time - now_, Duration{})); }

  // --- the log ---

  // Leaves out the cluster time, which the core never reads, and the group and checksum: no search has another group or
  // a damaged record.
  void add(const Record& record) {
    put(record.position(), record.count(), record.type());
    add(record.type() == EntryType::membership ? record.payload_checksum() : 0);
  }
  void add(const Membership& membership) {
    // Leaves out names, priorities and notes: in a search, names and priorities never change, and there are no notes.
    const auto& [members, voters, outgoing, promoting, leaving, removed, notes] = membership;
    add(members.size());
    for (const raft::Member& member : members) add(member.id);
    put(voters, outgoing, promoting, leaving, removed);
  }
  void add(const SnapshotMeta& snapshot) {
    const auto& [last, membership, membership_index, time] = snapshot;
    put(last, membership, membership_index);
  }
  void add(const HardState& state) {
    const auto& [term, vote, is_incomplete] = state;
    put(term, vote, is_incomplete);
  }
  void add(const LogWindow& log) {
    const auto& [base, last, records, ends, memberships, start, end] = log;  // the offsets follow from the records
    put(base, last, memberships.size(), memberships.back().index);
    for (std::size_t at = 0; at < records.size(); ++at) add(records[at]);
  }
  void add(const Write& write) {
    // The id follows from the position in the queue.
    const auto& [id, hard_state, truncate_from, base, entries] = write;
    put(hard_state, truncate_from, base, entries);
  }
  void add(const Recovered& disk) { put(disk.hard_state, disk.base, disk.entries, disk.snapshot, disk.applied); }
  void add(const Fetch& fetch) {
    const auto& [from, last, term] = fetch;
    put(from, last, term);
  }

  // --- messages ---

  void add(const Message& message) {
    const auto& [from, to, term, body] = message;
    put(from, to, term, body);
  }
  void add(const RequestPreVote& body) {
    const auto& [proposed, last, membership] = body;
    put(proposed, last, membership);
  }
  void add(const PreVote& body) {
    const auto& [proposed, granted, is_incomplete] = body;
    put(proposed, granted, is_incomplete);
  }
  void add(const Append& body) {
    const auto& [previous, commit, entries] = body;
    put(previous, commit, entries);
  }
  void add(const Appended& body) {
    const auto& [match, round, applied] = body;  // only leaders of earlier versions read the round
    add(match);
    if (has_pace_) add(applied);
  }
  void add(const Heartbeat& body) {
    const auto& [commit, round, sent, may_quiesce, match] = body;
    put(commit, round, may_quiesce, match);
    if (has_clock_) add(sent.ns);
  }
  void add(const HeartbeatReply& body) {
    const auto& [round, sent, quiesces, is_full, applied, promise] = body;
    put(round, quiesces, is_full, promise);
    if (has_clock_) add(sent.ns);
    if (has_pace_) add(applied);
  }
  template <OneOf<RequestVote, Vote, AppendRejected, ReadIndex, LostEntries, TimeoutNow, ReadOldLog, Request> Two>
  void add(const Two& both) {
    const auto& [first, second] = both;
    put(first, second);
  }
  template <OneOf<Removed, RequestReadIndex, OfferSnapshot, Committed, OwnVote> One>
  void add(const One& one) {
    const auto& [only] = one;
    add(only);
  }
  void add(const StaleTerm& /*body*/) { static_assert(std::is_empty_v<StaleTerm>); }

  // --- roles ---

  void add(const Follower& role) {
    const auto& [leader, round, reads, asked, attempt, asked_at, repair] = role;  // `round` is left out, as in Appended
    put(leader, reads, asked, attempt, repair);
    if (attempt) add_age(asked_at);
  }
  void add(const Repair& repair) {
    const auto& [attempt, asked_at, is_known, fence] = repair;
    put(attempt, is_known, fence);
    if (attempt) add_age(asked_at);
  }
  void add(const Candidate& role) {
    const auto& [phase, granted, refused, incomplete] = role;
    add(phase);
    for (const auto* ids : {&granted, &refused, &incomplete}) add_set(*ids);
  }
  void add(const Leader& role) {
    // `began` and `time_at_begin` are left out, because they only determine the cluster time.
    const auto& [term_start, progresses, reads, heartbeat_due, heartbeat_wanted, began, time_at_begin,
                 settled_membership, change, handover, front, pace, handover_pause, disturbed, agreed, lease_is_void,
                 full_since, last_heartbeats] = role;
    const auto& [all] = progresses;
    put(term_start, all, reads, heartbeat_wanted, settled_membership, change, handover, full_since.has_value());
    add_due(heartbeat_due);
    if (heartbeat_due != now_ && has_clock_) add_age(last_heartbeats);
    if (has_pace_) add(front);
    if (has_long_times_) add(pace), add(std::min(pace.lag(now_), timeout_ * 4)), add_due(handover_pause);
    if (has_long_times_) put(pace.was_slow());
    if (has_quiescence_) add(disturbed.ns), add_set(agreed);
    if (has_leases_) add(lease_is_void);
  }
  void add(const EarlyElection& election) {
    const auto& [gone, end, competes] = election;
    put(gone, competes);
    add_due(end);
  }
  void add(const Handover& handover) {
    const auto& [target, end, id, is_named, is_told] = handover;
    put(target, id, is_named, is_told);
    add_due(end);
  }
  void add(const Progress& progress) {
    const auto& [id, state, probe_is_out, match, next, fence, heard, answered, acknowledged, lease_from, lease_end,
                 repeated, pace, attempt, is_full, snapshot, catches_up, awaits_disk, term_max, old_previous, inflight,
                 inflight_bytes, window] = progress;
    put(id, state, probe_is_out, match, next, fence, acknowledged, attempt, is_full, snapshot, catches_up);
    add_age(heard);
    // A window of more than one message is treated as never full. It may be full after a rejection, but that only
    // delays entries.
    if (has_narrow_window_) add(inflight.empty() ? Index{} : inflight.front().last);
    if (has_old_log_) put(awaits_disk, progress.bound(), progress.old_previous());
    if (has_pace_) add_age(answered.value_or(Instant{})), add(pace);
    if (has_leases_) put(lease_from.ns, lease_end.ns);
    add(std::min(now_ - repeated, heartbeat_interval_ / 2));
  }
  void add(const Pace& pace) {
    // `was_slow` matters only in the leader's own Pace.
    const auto& [applied, target, began, keeps_up, was_slow] = pace;
    put(applied, target, keeps_up);
    add_age(began.value_or(Instant{}));
  }
  void add(const Reads& reads) {
    const auto& [newest, waiting, rounds, size] = reads;
    put(newest, waiting, rounds, size);
  }
  void add(const Reads::Reader& reader) {
    const auto& [follower, number, is_change] = reader;
    put(follower, number, is_change);
  }
  void add(const Reads::Batch& batch) {
    const auto& [round, index, readers] = batch;
    put(round, index, readers);
  }

  // --- the core and the member ---

  void add(const Promises& promises) {
    const auto& [durable, last_write, done, hard_state_write, writes, kept] = promises;
    put(durable, last_write.value - done.value, std::max(hard_state_write, done).value - done.value, kept.size());
    for (const auto& [id, since, last] : writes) add(last), add_age(since, 2);
    for (const auto& [after, what] : kept) put(after.value - done.value, what);
  }
  void add(const Core& core) {
    // Left out: `random`, which is overwritten before use (key.h); `change` and `out`, which are empty between steps;
    // and `next_ignored`, which only limits log lines.
    const auto& [config, random, now, hard, log, snapshot, commit, free_to, handed, applied, applying_since, role,
                 change, election_due, leader_heard, promises, out, told_removed_by, is_removed, has_had_leader,
                 is_quiesced, reads_old_log, next_ignored, early_election, leaderless_voters] = core;
    put(config.self, config.election_timeout, hard, log, snapshot, commit, free_to, handed, applied, role, promises,
        told_removed_by, is_removed, is_quiesced, reads_old_log);
    add(config.log_bytes_max == small_log_bytes);
    if (needs_has_had_leader_) add(has_had_leader);
    add_due(config.promised_until);
    add(core.is_in_early_election() ? early_election : std::nullopt);
    add(leaderless_voters.has_value());
    if (leaderless_voters) add_set(*leaderless_voters);
    if (!core.is_leader()) add_due(election_due);
    if (applied < handed) add_age(applying_since, 2);
    // Because of this cap, a Removed message after a long silence may take effect later here than in a real member.
    add_age(leader_heard, has_long_times_ || told_removed_by ? Core::long_silence : 1);
  }
  void add(const model::Member& member) {
    const auto& [core, now, disk, copy, writes, fetch, open, attempts, hangs, before_old, old, old_reads] = member;
    now_ = now;
    timeout_ = core->config().election_timeout;
    heartbeat_interval_ = core->config().heartbeat_interval;
    put(*core, disk, copy, writes, fetch, open, attempts, hangs, before_old, old, old_reads);
    if (has_clock_) add(now.ns);
  }

  const bool has_pace_;
  const bool has_long_times_;
  const bool has_clock_;
  const bool has_leases_;
  const bool has_quiescence_;
  const bool has_old_log_;
  const bool has_narrow_window_;
  const bool needs_has_had_leader_;
  Instant now_;
  Duration timeout_;
  Duration heartbeat_interval_;
};

std::string text_of(const auto& value, const Bounds& bounds) {
  Key key(bounds);
  key.put(value);
  return std::move(key.text);
}

}  // namespace

std::string key_of(const Member& member, const Bounds& bounds) { return text_of(member, bounds); }
std::string key_of(const raft::Message& message, const Bounds& bounds) { return text_of(message, bounds); }
std::string key_of(const raft::SnapshotMeta& snapshot, const Bounds& bounds) { return text_of(snapshot, bounds); }

std::size_t held_promises(const raft::Core& core) { return core.promises_.kept_.size(); }

bool has_had_leader(const raft::Core& core) { return core.has_had_leader_; }

void make_timeouts_shortest(raft::Core& core) {
  std::ranges::fill(core.random_.state_, 0);  // the generator now returns only zeros
  core.election_due_ = std::min(core.election_due_, core.now_ + core.config_.election_timeout);
}

raft::Output take_output(raft::Core& core, std::uint64_t& attempts) {
  const Random unused(attempts * (members_max + 1) + core.config_.self.value);
  core.random_ = unused;
  raft::Output output = core.take_output();
  if (!std::ranges::equal(core.random_.state_, unused.state_)) ++attempts;
  return output;
}

}  // namespace zraft::model
