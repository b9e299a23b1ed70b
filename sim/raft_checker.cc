// SPDX-License-Identifier: Apache-2.0
//
// See raft_checker.h. The checker keeps a copy of each member's log and updates it at every step. The part that a
// snapshot covers is taken from the committed entries, because that is what a snapshot contains.
#include "sim/raft_checker.h"

#include <algorithm>

#include "zraft/raft/describe.h"
#include "zraft/raft/lineage.h"
#include "zraft/raft/quorum.h"

namespace zraft::sim {

namespace {

using raft::Index;
using raft::NodeId;
using raft::Position;
using raft::Term;

std::string text(NodeId id) { return "member " + std::to_string(id.value); }
std::string text(Index index) { return std::to_string(index.value); }
// True if `next` may be the next membership in a log after `before`. Thesis 4.1 and 4.3.
bool may_follow(const raft::Membership& before, const raft::Membership& next) {
  const bool is_undone = before.outgoing.size() == 1 && before.voters.size() == 2 && next.voters == before.outgoing;
  if (before.is_joint()) return next == raft::last_step(before) || (is_undone && !next.is_joint());
  if (next.is_joint()) return next.outgoing == before.voters;
  return std::ranges::includes(before.voters, next.voters) && before.voters.size() <= next.voters.size() + 1;
}

// True if a founder has written this entry before the first election (raft/replacement.cc).
bool is_founders_entry(const raft::Core& core, Index index) {
  const raft::Membership& there = core.log().membership_at(index).membership;
  return raft::founder_in(there, core.log().term_at(index).value_or(Term{})) != NodeId{};
}

// True if the newest membership leaves this member alone, after it was one of two voters (raft/replacement.cc).
bool has_gone_on_alone(NodeId id, const raft::Core& core) {
  const auto& all = core.log().memberships();
  if (all.size() < 2 || core.membership().is_joint() || core.membership().voters != std::vector{id}) return false;
  const raft::Membership& before = all[all.size() - 2].membership;
  return std::ranges::any_of(before.voters, [&](NodeId other) { return raft::is_one_of_two(before, id, other); });
}

std::string text(Term term) { return std::to_string(term.value); }

std::uint64_t mix(std::uint64_t hash, std::uint64_t word) {
  hash = (hash ^ word) * 0x9e3779b97f4a7c15;
  return hash ^ (hash >> 31);
}

std::uint64_t mix(std::uint64_t hash, const raft::Record& record) {
  hash = mix(hash, record.term().value);
  hash = mix(hash, (std::uint64_t{record.payload_checksum()} << 8) | static_cast<std::uint64_t>(record.type()));
  return mix(hash, static_cast<std::uint64_t>(record.time().ns));
}

}  // namespace

// The log of a new group is empty. That of a restored one begins after the state in the backup, which only the first
// member has at first.
void RaftChecker::begin(const raft::SnapshotMeta& base) {
  const Index index = base.last.index;
  committed_ = ByIndex<Entry>(index, {base.last.term, 0});
  committed_in_ = ByIndex<Term>(index);
  fed_hash_ = ByIndex<std::uint64_t>(index);
  if (index > Index{}) committed_memberships_[base.membership_index] = base.membership;
}

void RaftChecker::on_start(NodeId id, const raft::Core& core) {
  if (members_.empty()) begin(core.log().base());
  const auto [at, is_new] = members_.try_emplace(id);
  Member& member = at->second;
  if (member.has_gap && core.hard_state().is_incomplete) on_lost_entries(id);
  if (!is_new) check_recovery(id, member, core);
  const Term said = member.said;
  std::optional<ByIndex<Entry>> lost = std::move(member.lost);
  member = {};
  member.said = said;
  member.lost = std::move(lost);
  member.durable = core.durable();
  member.term = core.term();
  member.in_force = core.membership();
  static_cast<void>(follow_log(id, member, core));
  member.fed = core.applied();
  if (fed_hash_.has(member.fed)) {
    member.fed_hash = fed_hash_[member.fed];
  } else if (member.fed > Index{}) {
    broken("I13: " + text(id) + " starts with a state that no member has applied, up to index " + text(member.fed));
  }
}

void RaftChecker::on_lost_entries(NodeId id) {
  const auto found = members_.find(id);
  if (found == members_.end()) return;
  Member& member = found->second;
  const Index durable = std::min(member.durable, member.log.last());
  // The member may have lost entries earlier and not have recovered all of them yet. Keep the longer log.
  if (durable <= (member.lost ? member.lost->last() : member.log.base())) return;
  member.lost = member.log;
  member.lost->cut_after(durable);
}

void RaftChecker::on_gap(NodeId id) {
  if (const auto found = members_.find(id); found != members_.end()) found->second.has_gap = true;
}

void RaftChecker::on_lost_disk(NodeId id) { members_.at(id).is_wiped = true; }

void RaftChecker::check_recovery(NodeId id, const Member& before, const raft::Core& core) {
  if (before.is_wiped) return broken("I90: " + text(id) + " starts again after it has lost its disk");
  if (core.term() < before.said) {
    broken("I4: " + text(id) + " starts in term " + text(core.term()) + " after it sent messages in term " +
           text(before.said));
  }
  const auto voted = votes_.find({id, core.term()});
  if (voted != votes_.end() && core.hard_state().vote != voted->second) {
    broken("I2: " + text(id) + " forgot its vote of term " + text(core.term()));
  }
  if (!is_durable_) return;
  if (before.lost) {
    if (!core.hard_state().is_incomplete) broken("I43: " + text(id) + " did not detect that it lost entries");
    return;
  }
  // Entries covered by a snapshot are not lost. A snapshot that contradicts the log has replaced the whole log.
  const Position snapshot = core.snapshot().last;
  if (snapshot.index < before.log.base()) {
    return broken("I42: " + text(id) + " had the state of the backup, and lacks it after a restart");
  }
  const bool is_replaced = before.log.last() < snapshot.index || before.log[snapshot.index].term != snapshot.term;
  if (is_replaced) return;
  for (Index index = next(snapshot.index); index <= before.durable; index = next(index)) {
    const Entry& held = before.log[index];
    const bool is_there = index <= core.log().last().index && core.log().at(index).term() == held.term &&
                          core.log().at(index).payload_checksum() == held.checksum;
    if (is_there) continue;
    broken("I42: " + text(id) + " had entry " + raft::describe(Position{held.term, index}) +
           " durable, and lacks it after a restart (last " + raft::describe(core.log().last()) + ")");
    return;
  }
}

void RaftChecker::on_step(NodeId id, const raft::Core& core, const Moment& moment) {
  Member& member = members_.at(id);
  if (core.term() < member.term) broken("I4: the term of " + text(id) + " decreased");
  if (core.commit() < member.commit) broken("I4: the commit index of " + text(id) + " decreased");
  if (core.applied() < member.applied) broken("I4: the applied index of " + text(id) + " decreased");
  const bool is_in_order = core.log().base().last.index <= core.snapshot().last.index &&
                           core.snapshot().last.index <= core.applied() && core.applied() <= core.commit() &&
                           core.commit() <= core.log().last().index;
  if (!is_in_order) {
    broken("I10: the log of " + text(id) + " begins after " + text(core.log().base().last.index) +
           ", its snapshot ends at " + text(core.snapshot().last.index) + ", it has applied " + text(core.applied()) +
           ", commit " + text(core.commit()));
  }
  if (!core.hard_state().is_incomplete) member.lost.reset();
  const bool leads_on = member.is_leader && core.is_leader() && member.term == core.term();
  member.term = core.term();
  member.applied = core.applied();
  if (follow_log(id, member, core) && leads_on) broken("I9: leader " + text(id) + " cut its own log");
  member.durable = core.durable();
  const bool leads_anew = core.is_leader() && !member.is_leader;
  member.is_leader = core.is_leader();
  if (core.is_leader()) check_leader(id, member, core);
  if (leads_anew) check_completeness(id, member);
  if (leads_anew) check_election(id, core);
  if (member.commit < core.commit()) check_commit(id, member, core);
  member.commit = core.commit();
  check_memberships(id, member, core);
  if (core.is_leader()) check_clock(id, core, moment);
  if (member.in_force != core.membership()) {
    member.in_force = core.membership();
    member.in_force_since = moment.now;
  }
}

void RaftChecker::cut_one(NodeId id, Member& member) {
  const Index last = member.log.last();
  if (last <= member.commit) {
    broken("I9: " + text(id) + " cut committed entry " + text(last));
    member.commit = last - 1;
  }
  if (!member.memberships.empty() && member.memberships.back() == last) member.memberships.pop_back();
  member.log.pop_back();
}

// Checks entries that are no longer in the log: they must be committed, whether the log was cut behind a snapshot or
// replaced by one.
void RaftChecker::follow_base(NodeId id, Member& member, const raft::Core& core) {
  const raft::SnapshotMeta& base = core.log().base();
  const Index end = base.last.index;
  if (!committed_.has(end)) {
    return broken("I46: the log of " + text(id) + " is cut up to " + text(end) + ", which is not committed");
  }
  if (committed_[end].term != base.last.term) {
    broken("I10: the log of " + text(id) + " begins after " + raft::describe(base.last) +
           ", where another entry is committed");
  }
  // A member of a restored group has received its first state.
  const bool joins = member.log.base() < committed_.base();
  if (joins) member.log = ByIndex<Entry>(committed_.base(), committed_[committed_.base()]);
  // Everything up to the previous base was checked before.
  Index same = std::max(std::min(member.base, member.log.last()), member.log.base());
  while (same < std::min(end, member.log.last()) && member.log[next(same)] == committed_[next(same)]) same = next(same);
  if (same < end) {
    while (same < member.log.last()) cut_one(id, member);
    while (member.log.last() < end) member.log.push_back(committed_[next(member.log.last())]);
  }
  const bool is_news = member.memberships.empty() || member.memberships.back() < base.membership_index;
  if ((joins || same < end) && is_news) member.memberships.push_back(base.membership_index);
  member.base = end;
}

bool RaftChecker::follow_log(NodeId id, Member& member, const raft::Core& core) {
  const raft::LogWindow& log = core.log();
  const Index before = member.log.last();
  if (member.base < log.base().last.index) follow_base(id, member, core);
  const Index last = log.last().index;
  bool is_cut = member.log.last() < before;
  while (log.base().last.index < member.log.last() &&
         (last < member.log.last() || log.at(member.log.last()).term() != member.log.back().term)) {
    cut_one(id, member);
    is_cut = true;
  }
  if (is_cut) ++truncations_;
  while (member.log.last() < last) {
    const Index index = next(member.log.last());
    const raft::Record& record = log.at(index);
    member.log.push_back({record.term(), record.payload_checksum()});
    check_matching(id, member, index);
    if (record.type() != raft::EntryType::membership) continue;
    member.memberships.push_back(index);
    check_new_membership(id, member, core, index);
  }
  return is_cut;
}

void RaftChecker::check_new_membership(NodeId id, const Member& member, const raft::Core& core, Index index) {
  const auto& all = core.log().memberships();
  const auto placed = std::ranges::find(all, index, &raft::LogWindow::Placed::index);
  const auto decoded = raft::decode_membership(core.log().at(index).payload());
  if (placed == all.end() || !decoded || placed->membership != *decoded) {
    broken("I17: " + text(id) + " does not use the membership in its log at " + text(index));
    return;
  }
  // The first membership of a group has no predecessor. A joining member also knows a membership that is not in its
  // log.
  const bool is_first = index.value <= 1 || placed == all.begin() || is_founders_entry(core, index);
  if (!is_first && !may_follow(std::prev(placed)->membership, placed->membership)) {
    broken("I16: in the log of " + text(id) + " the membership at " + text(index) +
           " is no valid successor of the previous one");
  }
  const bool is_own = member.is_leader && core.is_leader() && core.log().at(index).term() == core.term();
  if (is_own && core.log().term_at(core.commit()) != core.term()) {
    broken("I19: leader " + text(id) + " changes the membership before it committed an entry of its term");
  }
}

void RaftChecker::check_memberships(NodeId id, const Member& member, const raft::Core& core) {
  const Index newest = member.memberships.empty() ? Index{} : member.memberships.back();
  if (core.log().membership_index() != newest) {
    broken("I17: " + text(id) + " uses the membership at " + text(core.log().membership_index()) +
           ", but the newest in its log is at " + text(newest));
  }
  if (!core.is_leader()) return;
  const auto open = std::ranges::count_if(core.log().memberships(), [&](const auto& placed) {
    return std::max(core.commit().value, commit()) < placed.index.value && !is_founders_entry(core, placed.index);
  });
  if (open <= 1 || has_gone_on_alone(id, core)) return;
  broken("I15: leader " + text(id) + " has two membership changes in progress");
}

// One of two voters needs no vote of the other, if that one has said in this term that it has lost entries.
void RaftChecker::check_election(NodeId id, const raft::Core& core) {
  const auto has_voted = [&](NodeId voter) {
    const auto cast = given_.find({voter, core.term()});
    return cast != given_.end() && cast->second == id;
  };
  const auto abstains = [&](NodeId voter) { return !has_voted(voter) && abstentions_.contains({voter, core.term()}); };
  const bool is_elected =
      raft::is_quorum(core.membership(), [&](NodeId voter) { return has_voted(voter) || abstains(voter); }, abstains);
  if (is_elected || has_gone_on_alone(id, core)) return;
  broken("I20: " + text(id) + " leads term " + text(core.term()) + " without votes of a quorum");
}

void RaftChecker::check_clock(NodeId id, const raft::Core& core, const Moment& moment) {
  if (core.has_lease(moment.now) && core.term() < committed_in_.back()) {
    broken("I22: " + text(id) + " has a lease in term " + text(core.term()) + ", and in term " +
           text(committed_in_.back()) + " an entry was committed");
  }
  const auto& handover = std::get<raft::Leader>(core.role()).handover;
  if (moment.is_timely && handover && handover->end + core.config().heartbeat_interval < moment.now) {
    broken("I24: the leadership transfer from " + text(id) + " does not end in time");
  }
}

// Updates the sets of present and removed members when a membership is committed.
void RaftChecker::follow_members(Index index, const raft::Core& core) {
  ++memberships_;
  std::set<NodeId> now;
  const raft::Membership& membership = core.log().membership_at(index).membership;
  committed_memberships_[index] = membership;
  for (const raft::Member& member : membership.members) {
    now.insert(member.id);
    if (gone_.contains(member.id)) broken("I20: " + text(member.id) + " was removed and is a member again");
  }
  for (const NodeId id : present_) {
    if (!now.contains(id)) gone_.insert(id);
  }
  present_ = std::move(now);
}

void RaftChecker::check_matching(NodeId id, const Member& member, Index index) {
  const Entry& entry = member.log[index];
  const Term before = member.log[index - 1].term;
  // A founder may lose a change in a crash, and then make another. No other member has had it.
  if (leaders_.empty() && Index{2} < index) entries_.erase({index, entry.term});
  const auto [known, is_new] = entries_.try_emplace({index, entry.term}, entry.checksum, before);
  if (!is_new && known->second != std::pair(entry.checksum, before)) {
    broken("I5: " + text(id) + " has a different entry " + raft::describe(Position{entry.term, index}) +
           " than other members");
  }
}

void RaftChecker::check_leader(NodeId id, const Member& member, const raft::Core& core) {
  const auto [leader, is_new] = leaders_.try_emplace(core.term(), id);
  if (leader->second != id) {
    broken("I1: " + text(id) + " and " + text(leader->second) + " both lead term " + text(core.term()));
  }
  // A snapshot that was fetched before the election may be installed after it. Its entries were committed by others.
  const bool has_installed = core.commit() == core.snapshot().last.index && core.commit() <= committed_.last();
  const bool commits = member.commit < core.commit() && !has_installed;
  if (commits && core.log().term_at(core.commit()) != core.term()) {
    broken("I8: leader " + text(id) + " of term " + text(core.term()) + " commits " + text(core.commit()) +
           " by an entry of an older term");
  }
}

// A new leader must have all entries that were committed in earlier terms. Entries of later terms are not required: a
// member may learn late that it won an old election, and cannot commit anything.
void RaftChecker::check_completeness(NodeId id, const Member& member) {
  Index last = committed_in_.last();
  while (committed_in_.base() < last && member.term <= committed_in_[last]) last = last - 1;
  if (!member.log.has(last)) {
    broken("I6: " + text(id) + " leads term " + text(member.term) + " without entry " + text(last) +
           ", which is committed");
  } else if (member.log[last] != committed_[last]) {
    broken("I6: " + text(id) + " leads term " + text(member.term) + " with a different entry at a committed index");
  }
}

void RaftChecker::check_commit(NodeId id, const Member& member, const raft::Core& core) {
  // follow_base() has checked what a snapshot covers.
  const Index seen = std::max(member.commit, core.log().base().last.index);
  for (Index index = next(seen); index <= core.commit(); index = next(index)) {
    const Entry& entry = member.log[index];
    if (committed_.last() < index) {
      committed_.push_back(entry);
      committed_in_.push_back(std::max(core.term(), committed_in_.back()));
      check_quorum(index, member, core);
      if (core.log().at(index).type() == raft::EntryType::membership) follow_members(index, core);
    } else if (committed_[index] != entry) {
      broken("I6: " + text(id) + " commits " + raft::describe(Position{entry.term, index}) +
             ", but another entry was committed there before, of term " + text(committed_[index].term));
    }
  }
}

// A leader may adopt its next membership in the same step in which it commits. Then the quorum was counted in the
// previous one.
void RaftChecker::check_quorum(Index index, const Member& committer, const raft::Core& core) {
  if (!is_durable_) return;
  const auto holds = [&](NodeId id) {
    const auto found = members_.find(id);
    if (found == members_.end()) return false;
    const Member& member = found->second;
    const Entry& committed = committed_[index];
    const bool was_held = member.lost && member.lost->has(index) && (*member.lost)[index] == committed;
    return was_held || (index <= member.durable && member.log[index] == committed);
  };
  const bool was_held = !committer.in_force.voters.empty() && raft::is_quorum(committer.in_force, holds);
  const bool is_held = was_held || raft::is_quorum(core.membership(), holds);
  if (!is_held) broken("I7: entry " + text(index) + " is committed but not durable on a quorum");
}

void RaftChecker::on_sent(const raft::Message& message, const raft::Core& core, const Moment& moment) {
  const auto found = members_.find(message.from);
  if (found == members_.end()) return;
  Member& member = found->second;
  member.said = std::max(member.said, message.term);
  if (const auto* body = std::get_if<raft::Vote>(&message.body); body != nullptr && body->granted) {
    vote(message.from, message.term, message.to);
  } else if (std::holds_alternative<raft::RequestVote>(message.body)) {
    vote(message.from, message.term, message.from);
  } else if (const auto* appended = std::get_if<raft::Appended>(&message.body)) {
    // Since it was made, in this same turn, a later leader may have truncated the log. It could as well have been sent
    // before that.
    const bool is_overtaken = member.term <= message.term && message.term < core.term();
    if (is_durable_ && !is_overtaken && core.durable() < appended->match) {
      broken("I3: " + text(message.from) + " acknowledges " + text(appended->match) + " and has " +
             text(core.durable()) + " durable");
    }
  }
  const auto* vote_cast = std::get_if<raft::Vote>(&message.body);
  if (vote_cast != nullptr && vote_cast->is_incomplete) abstentions_.emplace(message.from, message.term);
  if (member.lost && (raft::is_of_leader(message) || (vote_cast != nullptr && vote_cast->granted))) {
    broken("I43: " + text(message.from) + " votes or leads although it lacks entries that it acknowledged");
  }
  const auto* leader = std::get_if<raft::Leader>(&core.role());
  if (!moment.is_timely || leader == nullptr || message.term != core.term()) return;
  const Instant heard = raft::quorum_value(core.membership(), [&](NodeId id) {
    if (id == message.from) return moment.now;
    const raft::Progress* progress = leader->progresses.find(id);
    return progress == nullptr ? Instant{} : progress->heard();
  });
  // A new membership may need other members for a quorum. The leader checks them only at the next heartbeat.
  // This message may be sent in the same step that adopts it, before on_step() notes the time.
  const bool is_new = member.in_force != core.membership();
  const Instant since =
      std::max(heard + core.config().election_timeout, is_new ? moment.now : member.in_force_since);
  if (since + core.config().heartbeat_interval < moment.now) {
    broken("I23: leader " + text(message.from) + " continues to lead without contact to a majority");
  }
}

void RaftChecker::vote(NodeId voter, Term term, NodeId candidate) {
  const auto [cast, is_new] = votes_.try_emplace({voter, term}, candidate);
  if (cast->second != candidate) {
    broken("I2: " + text(voter) + " votes for " + text(candidate) + " and for " + text(cast->second) + " in term " +
           text(term));
  }
}

void RaftChecker::on_committed(const raft::Record& record) {
  if (record.index() == next(fed_hash_.last())) fed_hash_.push_back(mix(fed_hash_.back(), record));
}

void RaftChecker::on_applied(NodeId id, const raft::Record& record) {
  Member& member = members_.at(id);
  if (!record.is_intact()) broken("I41: " + text(id) + " applies the corrupt entry " + text(record.index()));
  if (record.index() != next(member.fed)) {
    broken("I13: " + text(id) + " applies " + text(record.index()) + " out of order");
  }
  member.fed = record.index();
  member.fed_hash = mix(member.fed_hash, record);
  if (record.index() == next(fed_hash_.last())) fed_hash_.push_back(member.fed_hash);
  if (fed_hash_.has(record.index()) && fed_hash_[record.index()] != member.fed_hash) {
    broken("I13: " + text(id) + " applies a different entry " + text(record.index()) + " than other members");
  }
}

void RaftChecker::on_installed(NodeId id, const raft::SnapshotMeta& snapshot) {
  Member& member = members_.at(id);
  const Index last = snapshot.last.index;
  if (last <= member.fed) broken("P60: " + text(id) + " is set back to index " + text(last) + " by a snapshot");
  if (!fed_hash_.has(last)) {
    broken("I13: " + text(id) + " installs a state that no member has applied, up to index " + text(last));
    return;
  }
  ++installs_;
  member.fed = last;
  member.fed_hash = fed_hash_[last];
}

void RaftChecker::on_snapshot(NodeId id, const raft::SnapshotMeta& snapshot, std::uint32_t checksum) {
  const Index last = snapshot.last.index;
  if (!fed_hash_.has(last)) {
    broken("I10: " + text(id) + " has a snapshot of a state that no member has applied, up to index " + text(last));
  }
  const auto [known, is_new] = snapshots_.try_emplace(last, checksum);
  if (known->second != checksum) {
    broken("I14: the snapshot of " + text(id) + " up to " + text(last) + " differs from another member's");
  }
  const auto after = committed_memberships_.upper_bound(last);
  if (after == committed_memberships_.begin()) return;
  const auto& [index, membership] = *std::prev(after);
  if (snapshot.membership_index != index || snapshot.membership != membership) {
    broken("I18: the snapshot of " + text(id) + " up to " + text(last) + " has the membership at " +
           text(snapshot.membership_index) + ", but the committed one is at " + text(index));
  }
}

void RaftChecker::on_acknowledged(std::uint64_t index, std::uint32_t command_checksum) {
  if (index <= committed_.base().value || committed_.last().value < index) {
    broken("I28: a client was told that its command is at " + std::to_string(index) + ", which is not committed");
  } else if (committed_[Index{index}].checksum != command_checksum) {
    broken("I28: a client was told that its command is at " + std::to_string(index) + ", but another entry is there");
  }
}

std::uint64_t RaftChecker::applied_hash(NodeId member) const {
  const auto found = members_.find(member);
  return found == members_.end() ? 0 : found->second.fed_hash;
}

}  // namespace zraft::sim
