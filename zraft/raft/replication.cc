// SPDX-License-Identifier: Apache-2.0
//
// Both sides of replication: thesis 3.5 (replication), 3.6.2 (commit) and 10.2.1 (the leader and the followers write to
// their disks in parallel).
#include <algorithm>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/raft/core.h"
#include "zraft/raft/quorum.h"

namespace zraft::raft {

constexpr std::size_t records_reserved_max = 1024;  // in a message, whose size is not known yet
constexpr std::size_t batch_record_bytes = std::size_t{64} << 10;

// How many of the first entries can share a record of this size. A large command gets its own (record_large).
static std::size_t count_sharing(const Batch& batch, std::size_t bytes_max) {
  if (!batch.shares_records || batch.head.size() > Batch::head_bytes_max) return 1;
  constexpr std::size_t before_head = record_header_size + 2 * sizeof(std::uint16_t) + Commands::length_size;
  std::size_t count = 0;
  std::size_t bytes = before_head + batch.head.size();
  for (const BytesView command : batch.commands) {
    bytes += Commands::length_size + command.size();
    if (count == record_entries_max || command.size() >= record_large || bytes > bytes_max) break;
    ++count;
  }
  return std::max<std::size_t>(count, 1);
}

// The leader that has made the record may have allowed larger messages.
static Record first_part_of(Record record, std::size_t bytes_max) {
  if (record.size() <= bytes_max || record.count() == 1 || !record.is_intact()) return record;
  return record.part(record.index(), record.index() + (count_sharing(record.batch(), bytes_max) - 1));
}

// --- the leader ---

void Core::become(BecomeLeader) {
  const Index last = log_.last().index;
  role_ = Leader{.term_start = next(last),
                 .progresses = {},
                 .reads = {},
                 .heartbeat_due = now_ + config_.heartbeat_interval,
                 .heartbeat_wanted = false,
                 .began = now_,
                 .time_at_begin = log_.last_time(),
                 .settled_membership = {},
                 .change = std::nullopt,
                 .handover = std::nullopt,
                 .front = last,  // after a restart, it may take a while to hear who has applied as much
                 .pace = {},
                 .handover_pause = now_ + config_.election_timeout * 4,
                 .disturbed = now_,
                 .agreed = {},
                 .lease_is_void = false,
                 .full_since = std::nullopt};
  Leader& role = std::get<Leader>(role_);
  has_had_leader_ = true;
  end_early_election();
  role.progresses.follow(membership(), config_.self, last, now_);
  tell(Event::Kind::leads, {}, log_.last());
  // Thesis 3.6.2, 6.4: entries of earlier terms are committed only together with an entry of the leader's own term
  // (P34).
  append_own(EntryType::noop, {});
}

// Cluster time continues from that of the last entry, by the monotonic clock of the leader. It never goes back.
ClusterTime Core::cluster_time(const Leader& role, Instant now) const {
  return std::max(log_.last_time(), ClusterTime{role.time_at_begin.ns + (now - role.began).ns});
}

std::optional<ClusterTime> Core::cluster_time(Instant now) const {
  const auto* role = std::get_if<Leader>(&role_);
  return role == nullptr ? std::nullopt : std::optional(cluster_time(*role, now));
}

void Core::append_own(EntryType type, BytesView payload, BytesView rest) {
  const Position position{hard_.term, next(log_.last().index)};
  const ClusterTime time = cluster_time(std::get<Leader>(role_), now_);
  append_own(Record::make(config_.group, position, type, time, payload, rest));
}

void Core::append_own_batch(EntryType type, Batch batch) {
  const ClusterTime time = cluster_time(std::get<Leader>(role_), now_);
  const std::size_t bytes_max = std::min(batch_record_bytes, config_.replication.append_bytes_max);
  while (batch.size() > 0) {
    const Batch some = batch.take(count_sharing(batch, bytes_max));
    append_own(Record::make(config_.group, {hard_.term, next(log_.last().index)}, type, time, some));
  }
}

void Core::append_own(Record record) {
  log_.append(record);
  write().entries.push_back(std::move(record));
  promises_.wrote_to(log_.last().index);
}

bool Core::has_quorum_contact(const Leader& role) const {
  return now_ - quorum_of(role, now_, &Progress::heard) < config_.election_timeout;
}

void Core::on(Leader& role, const Tick& tick) {
  // Thesis 6.2: a leader that hears no quorum steps down, and sends nothing more as a leader (P16, W-35).
  if (!has_quorum_contact(role)) {
    change_ = BecomeFollower{std::nullopt, "no contact with a quorum"};
    return;
  }
  // P19: a leader with a stalled disk steps down, so that the others can elect another one. It waits for two election
  // timeouts: the others can commit without its disk, an election needs disks too, and a pause of this process must not
  // look like a stalled disk. It stays if no other member can be elected without its vote.
  const auto waiting = promises_.waiting_since();
  if (waiting && now_ - *waiting >= config_.election_timeout * 2 &&
      is_quorum(membership(), [this](NodeId id) { return id != config_.self; })) {
    change_ = BecomeFollower{std::nullopt, "its disk has stalled"};
    return;
  }
  if (role.heartbeat_due <= now_) {
    role.heartbeat_due = now_ + config_.heartbeat_interval;
    role.last_heartbeats = now_;
    role.heartbeat_wanted = true;
  }
  drive_membership(role);
  drive_handover(role);
  leave_stalled_disk(role);
  give_way(role, tick);
  try_to_quiesce(role);
}

// Sends the regular heartbeats, and those for a round of reads. Rounds of reads do not postpone the regular ones,
// because the checks in on(Tick) run together with them.
void Core::heartbeat(Leader& role) {
  role.heartbeat_wanted = false;
  const bool may_be_last = may_quiesce(role);
  for (const Progress& progress : role.progresses) {
    Heartbeat body = heartbeat_for(progress);
    body.round = role.reads.newest();
    // A member that was away takes its own log for the whole one.
    body.may_quiesce = may_be_last && progress.match() == log_.last().index;
    send(progress.id(), body);
  }
}

// A heartbeat has no entries, so its commit index is at most the last one that this member has acknowledged (P26).
Heartbeat Core::heartbeat_for(const Progress& progress) const {
  const auto matched = log_.term_at(progress.match());
  return {.commit = std::min(progress.match(), commit_),
          .round = {},
          .sent = now_,
          .match = matched ? Position{*matched, progress.match()} : Position{}};
}

// New entries serve as heartbeats if all earlier ones are on all disks. So a lost message or a stalled disk ends the
// pause. There is no pause with leases, which only heartbeats renew, or during a handover, which a Tick must end in
// time. Heartbeats also tell who has room in its log, so a pause lasts for an election timeout at most.
void Core::postpone_heartbeats(Leader& role) {
  if (config_.lease_reads || role.handover || role.heartbeat_due <= now_) return;
  if (!out_.write || out_.write->entries.empty()) return;
  const Index earlier = out_.write->entries.front().index() - 1;
  const auto keeps_up = [&](const Progress& progress) { return progress.match() == earlier && !is_away(progress); };
  if (promises_.durable() != earlier || !std::ranges::all_of(role.progresses, keeps_up)) return;
  const Instant due = std::min(now_ + config_.heartbeat_interval, role.last_heartbeats + config_.election_timeout);
  role.heartbeat_due = std::max(role.heartbeat_due, due);
}

// Thesis 10.2.2: messages are pipelined, and contain all entries of a turn.
void Core::replicate(Leader& role) {
  postpone_heartbeats(role);
  const Index last = log_.last().index;
  for (Progress& progress : role.progresses) {
    if (progress.state() == Progress::State::snapshot) continue;
    if (progress.next() <= log_.base().last.index) {
      catch_up(progress);
      continue;
    }
    if (progress.state() == Progress::State::probe) {
      if (progress.match() < last && progress.can_send(config_.replication)) send_entries(progress);
      continue;
    }
    while (progress.next() <= last && progress.can_send(config_.replication)) send_entries(progress);
  }
}

void Core::send_entries(Progress& progress) {
  const Index previous = progress.next() - 1;
  Append append{.previous = {*log_.term_at(previous), previous}, .commit = commit_, .entries = {}};
  std::size_t bytes = 0;
  Index index = progress.next();
  append.entries.reserve(std::min(log_.records_after(previous), records_reserved_max));
  for (; index <= log_.last().index; index = next(append.entries.back().last().index)) {
    Record record = log_.record_from(index);
    if (bytes == 0) record = first_part_of(std::move(record), config_.replication.append_bytes_max);
    if (bytes > 0 && bytes + record.size() > config_.replication.append_bytes_max) break;
    bytes += record.size();
    append.entries.push_back(std::move(record));
  }
  progress.on_sent(index - 1, bytes);
  send(progress.id(), std::move(append));
}

void Core::advance_commit(Leader& role) {
  // The leader's own copy counts like any other: when it is durable (P34).
  const Index agreed = quorum_of(role, promises_.durable(), &Progress::match);
  // Thesis 3.6.2: only entries of the leader's own term are committed by counting. Earlier ones are committed with them
  // (P23, P24).
  if (agreed < role.term_start || agreed <= commit_) return;
  const bool has_fence = std::ranges::any_of(role.progresses, [this](const Progress& one) { return is_fenced(one); });
  commit_to(agreed);
  if (has_fence) advance_commit(role);  // its member may count again now
}

void Core::on(const Announce&) {
  const auto* role = std::get_if<Leader>(&role_);
  if (role == nullptr) return;
  for (const Progress& progress : role->progresses) {
    const bool gets_entries = progress.next() <= log_.last().index && progress.can_send(config_.replication);
    if (progress.state() != Progress::State::replicate || gets_entries) continue;
    send(progress.id(), Committed{std::min(commit_, progress.next() - 1)});
  }
}

// A member of an earlier version does not say what it has applied, so its log stands for its state machine.
void Core::note_pace(Leader& role, Progress& progress, std::optional<Index> applied) {
  if (!applied) return progress.pace().note(progress.match(), commit_, now_, config_.election_timeout);
  const Index reached = std::min(*applied, commit_);
  role.front = std::max({role.front, applied_, membership().is_voter(progress.id()) ? reached : Index{}});
  progress.pace().note(reached, role.front, now_, config_.election_timeout);
}

void Core::on(Leader& role, const Message& message, const Appended& body) {
  Progress* progress = role.progresses.find(message.from);
  // A match after the end of this log is invalid, because this leader never sent such entries.
  if (progress == nullptr || log_.last().index < body.match) return;
  progress->on_answer(now_);
  bool was_behind = progress->state() == Progress::State::probe;
  const bool rose = progress->on_appended(body.match);
  note_pace(role, *progress, body.applied);
  const Index match = progress->match();
  if (progress->state() == Progress::State::snapshot && (log_.base().last.index <= match || (rose && reads_old_log_))) {
    progress->end_snapshot();
    was_behind = true;
  }
  const bool is_near = log_.bytes_after(match) <= config_.log_bytes_retained;
  if (is_near && progress->state() == Progress::State::replicate) progress->end_catching_up();
  if (rose) {
    // `progress` may be invalid from here on, because adopting a membership rebuilds the list.
    advance_commit(role);
    drive_membership(role);
    drive_handover(role);
  }
  if (was_behind) tell(Event::Kind::replicates, message.from, {log_.term_at(match).value_or(Term{}), match});
}

void Core::on(Leader& role, const Message& message, const AppendRejected& body) {
  Progress* progress = role.progresses.find(message.from);
  if (progress == nullptr) return;
  progress->on_answer(now_);
  // Thesis 3.5: both sides skip whole terms.
  const Position agreed = log_.last_with_term_at_most(body.hint.term, body.hint.index);
  if (!progress->on_rejected(body.rejected, agreed.index)) return;
  progress->set_term_max(body.hint.term);
  tell(Event::Kind::probes, message.from, agreed);
}

void Core::on(Leader& role, const Message& message, const HeartbeatReply& body) {
  Progress* progress = role.progresses.find(message.from);
  // This leader has not begun such a round, so the answer is invalid.
  if (progress == nullptr || role.reads.newest() < body.round) return;
  progress->on_answer(now_);
  const Duration promise = std::clamp(body.promise, Duration{}, config_.election_timeout);
  progress->on_round(body.round, std::min(body.sent, now_), promise * (100 - config_.lease_margin_percent) / 100);
  progress->set_full(body.is_full);
  note_pace(role, *progress, body.applied);
  if (role.handover && !role.handover->is_told) drive_handover(role);
  if (body.quiesces) return take_agreement(role, message.from, body.sent);
  std::erase(role.agreed, message.from);  // the follower's election timer runs again
  if (progress->match() < log_.last().index) repeat_what_is_lost(*progress);
}

// P32: the member is alive, but has not acknowledged everything. That may cost a snapshot or a window of entries, so it
// happens at the pace of the regular heartbeats, however many rounds of reads there are.
void Core::repeat_what_is_lost(Progress& progress) {
  if (now_ - progress.repeated() < config_.heartbeat_interval / 2) return;
  progress.on_repeated(now_);
  if (progress.state() == Progress::State::snapshot) return repeat_offer(progress);
  if (progress.next() <= log_.base().last.index) return look_for_lost_message(progress);
  // If a message was lost, the member rejects this one, and the leader sends the entries again. The message has no
  // entries, so a member with a stalled disk never receives more than its window (W-48).
  const Index previous = progress.next() - 1;
  send(progress.id(), Append{.previous = {*log_.term_at(previous), previous}, .commit = commit_, .entries = {}});
}

// --- the follower ---

void Core::follow(Follower& role, NodeId leader) {
  if (!role.leader) {
    role.leader = leader;
    has_had_leader_ = true;
    end_early_election();
    tell(Event::Kind::follows, leader);
    show_membership(leader);
  }
  leader_heard_ = now_;
  told_removed_by_.reset();
  arm_election();
}

// The leader takes a member that has applied its fence for one that can vote (can_vote). That is true only when the
// repair is over, also after a crash. The messages wait for that write.
static Index applied_to_report(const Follower* role, Index applied) {
  return role != nullptr && role->repair.fence ? std::min(applied, *role->repair.fence - 1) : applied;
}

void Core::acknowledge(const Follower& role, Index match) {
  if (!may_confirm(role)) return;
  send(*role.leader, Appended{.match = match, .round = role.round, .applied = applied_to_report(&role, applied_)},
       Promises::Needs::everything);
}

HeartbeatReply Core::reply_to(const Heartbeat& body) const {
  return {.round = body.round,
          .sent = body.sent,
          .is_full = !has_room(),
          .applied = applied_to_report(std::get_if<Follower>(&role_), applied_),
          .promise = config_.lease_reads ? config_.election_timeout : Duration{}};
}

// P31: true if the entries are of this group and without gaps, and no term falls or exceeds that of the message.
bool Core::is_well_formed(const Message& message, const Append& body) const {
  Position before = body.previous;
  for (const Record& record : body.entries) {
    if (record.index() != next(before.index)) return false;
    if (record.term() < before.term || message.term < record.term()) return false;
    if (record.group() != config_.group) return false;
    if (record.type() == EntryType::membership && !decode_membership(record.payload())) return false;
    before = record.last();
  }
  return true;
}

// Thesis 3.5: keep the entries that match, truncate only from the first conflicting one on (P25), and append the new
// ones.
void Core::take_entries(std::span<const Record> entries) {
  for (const Record& sent : entries) {
    const Index last = sent.last().index;
    const bool begins_alike = log_.term_at(sent.index()) == sent.term();
    const Index first_new = begins_alike ? next(log_.last_with_term_at_most(sent.term(), last).index) : sent.index();
    if (last < first_new) continue;
    Record record = sent.part(first_new, last);
    if (const auto term = log_.term_at(record.index())) {
      CHECK(commit_ < record.index(), "a committed entry conflicts with the leader's");
      const Index membership_before = log_.membership_index();
      tell(Event::Kind::truncates, {}, {*term, record.index()});
      log_.truncate_from(record.index());
      promises_.truncated_from(record.index());
      Write& wanted = write();
      erase_entries_from(wanted.entries, record.index());
      if (wanted.entries.empty()) {
        wanted.truncate_from = std::min(wanted.truncate_from.value_or(record.index()), record.index());
      }
      if (log_.membership_index() != membership_before) {
        out_.membership_changed = true;
        tell(Event::Kind::rolls_back_membership, {}, {{}, log_.membership_index()});
      }
    }
    log_.append(record);
    if (record.type() == EntryType::membership) {
      out_.membership_changed = true;
      tell(Event::Kind::adopts_membership, {}, record.position());
    }
    if (write().entries.empty()) write().entries.reserve(entries.size());
    write().entries.push_back(std::move(record));
    promises_.wrote_to(last);
  }
}

void Core::on(Follower& role, const Message& message, const Append& body) {
  if (!may_confirm(role)) return;
  // The sender may run on an old copy of its disk, from when it was the only voter (replacement.cc). A rightful leader
  // has all committed entries, so its entries never conflict with this log up to the committed membership.
  if (const Index shown = membership_to_show(message.from); body.previous.index < shown) {
    show_membership(message.from);
    const auto conflicts = [&](const Record& record) {
      return record.index() <= shown && log_.term_at(record.index()).value_or(record.term()) != record.term();
    };
    if (std::ranges::any_of(body.entries, conflicts)) return ignore(message, "its directory is an old copy");
  }
  const auto term = log_.term_at(body.previous.index);
  if (body.previous.index <= commit_ && term && *term != body.previous.term) {
    if (is_only_voter()) return be_removed(message.from, "this directory is an old copy, with entries of its own");
    return ignore(message, "its log conflicts with an entry committed here: one of the two logs is corrupt");
  }
  // Committed entries match the log of every leader, so they can be acknowledged without a check.
  if (body.previous.index < commit_) return acknowledge(role, commit_);
  if (term != body.previous.term) {
    const Index bound = std::min(body.previous.index, log_.last().index);
    const Position hint = log_.last_with_term_at_most(body.previous.term, bound);
    send(message.from, AppendRejected{.rejected = body.previous.index, .hint = hint});
    return;
  }
  // P35: the leader sends refused entries again later. An answer would make it do that at once.
  const std::span<const Record> entries = acceptable_entries(body);
  if (entries.empty() && !body.entries.empty()) return;
  take_entries(entries);
  // The message has verified only the entries up to here. Later ones may differ from the leader's (P26, P27).
  const Index match = entries.empty() ? body.previous.index : entries.back().last().index;
  commit_to(std::min(body.commit, match));
  acknowledge(role, match);
}

// An entry of this term proves that the log up to it is the leader's.
void Core::learn_commit(Index index) {
  if (log_.term_at(index) == term()) commit_to(index);
}

void Core::on(Follower& role, const Message& message, const Committed& body) {
  if (role.leader == message.from) learn_commit(body.index);
}

void Core::on(Follower& role, const Message& message, const Heartbeat& body) {
  role.round = std::max(role.round, body.round);
  if (holds(body)) {
    // Only the match shows that this log is the leader's. There is none if the leader has dropped that entry.
    commit_to(std::min(body.commit, body.match.index));
  } else {
    notice_loss(role, body);
  }
  make_room_to_lead();
  if (!may_confirm(role)) return;
  HeartbeatReply reply = reply_to(body);
  reply.quiesces = agrees_to_quiesce(role, body);
  send(message.from, reply);
  if (reply.quiesces) return quiesce();
  ask_leader_again(role);
}

}  // namespace zraft::raft
