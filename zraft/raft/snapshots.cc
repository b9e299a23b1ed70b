// SPDX-License-Identifier: Apache-2.0
//
// Snapshots: thesis 5. The caller decides when a member writes a snapshot of its own state. The core then drops the log
// that it covers (SnapshotSaved). A leader offers its newest snapshot to a member that needs dropped entries; the
// transfer is not part of the core. The installed snapshot replaces the member's state, and its log if the two conflict
// (SnapshotInstalled).
//
// A snapshot contains only committed entries, so it is valid whichever member sent it, in whichever term (thesis 5.1).
#include <algorithm>
#include <iterator>
#include <utility>

#include "zraft/base/check.h"
#include "zraft/raft/core.h"

namespace zraft::raft {
namespace {

constexpr std::int64_t silent_timeouts = 10;  // election timeouts, after which no entries are kept for a silent member

constexpr const char* what_to_do =
    ": files from different times were mixed, or some are missing. Nothing was changed. Restore files that belong "
    "together, or remove this member from its group and add it again as a new one";

}  // namespace

Result<> check(const Recovered& recovered) {
  const Index base = recovered.base.last.index;
  const Position snapshot = recovered.snapshot.last;
  const std::vector<Record> later = entries_after(recovered.snapshot, recovered.later);
  const std::vector<Record>& entries = later.empty() ? recovered.entries : later;
  const Index last = entries.empty() ? base : entries.back().last().index;
  // Entries are missing between the snapshot and the log.
  if (snapshot.index < base) {
    return fail(Code::corrupt, "the log begins after index " + std::to_string(base.value) +
                                   ", but the newest snapshot ends at " + std::to_string(snapshot.index.value) +
                                   what_to_do);
  }
  if (recovered.hard_state.term < snapshot.term) {
    return fail(Code::corrupt, "the snapshot is of term " + std::to_string(snapshot.term.value) +
                                   ", but the newest term in the log is " +
                                   std::to_string(recovered.hard_state.term.value) + what_to_do);
  }
  if (std::max(last, snapshot.index) < recovered.applied) {
    return fail(Code::corrupt, "the state machine has applied index " + std::to_string(recovered.applied.value) +
                                   ", but the log ends at " + std::to_string(std::max(last, snapshot.index).value) +
                                   what_to_do);
  }
  return {};
}

std::vector<Record> entries_after(const SnapshotMeta& snapshot, std::vector<Record> later) {
  const Position last = snapshot.last;
  const auto found = find_entry(later, last.index);
  if (found == later.end()) return {};
  if (last.index < found->index() ? found->term() < last.term : found->term() != last.term) return {};
  erase_entries_up_to(later, last.index);
  return later;
}

// --- saving and installing snapshots ---

// Continues from a snapshot that is durable and in the state machine. If log and snapshot agree, the entries after it
// remain (P60). If they conflict, those entries were never committed.
void Core::take_over(const SnapshotMeta& snapshot) {
  const Index last = snapshot.last.index;
  const bool is_in_log = log_.term_at(last) == snapshot.last.term;
  if (!is_in_log) {
    CHECK(!is_leader() && commit_ < last, "the snapshot conflicts with committed entries");
    Write& wanted = write();
    if (const auto other = log_.term_at(last)) {
      tell(Event::Kind::truncates, {}, {*other, last});
      promises_.truncated_from(last);
      wanted.truncate_from = std::min(wanted.truncate_from.value_or(last), last);
    }
    wanted.entries.clear();
    wanted.base = snapshot;
    // Count `last` as durable only after this write. Until then, a restart that finds the snapshot damaged would use
    // the old log as if it were complete.
    promises_.wrote_to(last);
    log_.reset(snapshot);
    out_.membership_changed = true;
  }
  snapshot_ = snapshot;
  commit_ = std::max(commit_, last);
  handed_ = std::max(handed_, last);
  applied_ = last;
  applying_since_ = now_;
  if (is_in_log) cut_log();
}

void Core::on(const SnapshotInstalled& input) {
  const Index last = input.meta.last.index;
  CHECK(applied_ < last, "the installed snapshot is older than the applied state");
  take_over(input.meta);
  tell(Event::Kind::installs_snapshot, {}, input.meta.last);
  const auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || !follower->leader) return;
  acknowledge(*follower, last);
}

void Core::on(const SnapshotSaved& input) {
  CHECK(input.meta.last.index <= applied_, "the snapshot is ahead of the applied index");
  if (input.meta.last.index <= snapshot_.last.index) return;  // P59: a newer one was installed meanwhile
  snapshot_ = input.meta;
  tell(Event::Kind::saves_snapshot, {}, snapshot_.last);
  cut_log();
}

void Core::on(const FreeLog& input) {
  free_to_ = std::max(free_to_, input.to);
  cut_log();
}

// Returns the index up to which the log can be dropped: what the snapshot covers, except for a tail of it.
//
// P64: a member that is offered a snapshot will need the entries after it, even if newer snapshots cover them by then.
// The leader keeps these entries, unless they use too much memory or the member is silent for long. In these cases the
// member needs the newest snapshot.
Index Core::index_to_cut_to() const {
  const std::size_t kept = log_.bytes_after(snapshot_.last.index) + config_.log_bytes_retained;
  // Find the first index that has at most this many bytes after it.
  Index index = log_.base().last.index;
  for (Index high = snapshot_.last.index; index < high;) {
    const Index middle = index + (high - index) / 2;
    if (log_.bytes_after(middle) <= kept) {
      high = middle;
    } else {
      index = next(middle);
    }
  }
  index = std::max(index, std::min(free_to_, snapshot_.last.index));
  if (const auto* role = std::get_if<Leader>(&role_)) {
    for (const Progress& progress : role->progresses) {
      const Index wanted = std::max(progress.wanted_after(), log_.base().last.index);
      if (!progress.catches_up() || index <= wanted) continue;
      if (config_.election_timeout * silent_timeouts <= now_ - progress.heard()) continue;
      if (log_.bytes_after(wanted) <= config_.log_bytes_max / 4) index = wanted;
    }
  }
  return index;
}

void Core::cut_log() {
  const Index index = index_to_cut_to();
  if (index <= log_.base().last.index) return;
  log_.drop_to(index);
  write().base = log_.base();
  // An installed snapshot may cover entries that have arrived since the last output.
  erase_entries_up_to(write().entries, index);
}

// --- offering snapshots ---

void Core::offer_snapshot(Progress& progress) {
  progress.begin_snapshot(snapshot_.last);
  tell(Event::Kind::offers_snapshot, progress.id(), snapshot_.last);
  send(progress.id(), OfferSnapshot{snapshot_.last});
}

// Repeats the same offer, even if there are newer snapshots. An offer of a newer one that arrives just after the
// installation would cause another transfer. If the entries after the offered snapshot are dropped, the newest one is
// offered (P64).
void Core::repeat_offer(Progress& progress) {
  if (progress.snapshot().index < log_.base().last.index) return offer_snapshot(progress);
  send(progress.id(), OfferSnapshot{progress.snapshot()});
}

void Core::on(Follower& role, const Message& message, const OfferSnapshot& body) {
  // Committed entries match the log of every leader.
  if (body.last.index <= commit_) return acknowledge(role, commit_);
  // A snapshot that becomes durable before its term is refused at the next start. The leader repeats the offer.
  if (promises_.must_wait(Promises::Needs::term)) return;
  out_.fetch = Fetch{.from = message.from, .last = body.last, .term = hard_.term};
}

}  // namespace zraft::raft
