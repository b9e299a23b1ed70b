// SPDX-License-Identifier: Apache-2.0
//
// A member that needs entries from before the base of the log in memory gets them from the leader's disk, as long as
// the core's caller considers that cheaper than a snapshot (thesis 5.1 leaves this choice to the leader). The entries
// travel in ordinary appends, within the usual window, so the member notices no difference.
//
// These entries are committed, so the result of a disk read is valid whenever it arrives, also in a later term. The
// core does not know their terms. So the reader of the disk finds where the two logs may agree, and Progress remembers
// the last position.
#include <utility>

#include "zraft/raft/core.h"

namespace zraft::raft {

void Core::catch_up(Progress& progress) {
  if (!reads_old_log_) return offer_snapshot(progress);
  if (progress.awaits_disk() || !progress.can_send(config_.replication)) return;
  progress.set_awaits_disk(true);
  out_.old_reads.push_back({.member = progress.id(), .bound = progress.bound()});
}

// Sends a lagging member the entries that were read for it from the disk. If the member needs other entries by now,
// nothing is sent, and the next Output requests a new read.
void Core::on(const OldEntries& input) {
  auto* const role = std::get_if<Leader>(&role_);
  Progress* const progress = role == nullptr ? nullptr : role->progresses.find(input.member);
  if (progress == nullptr || !progress->awaits_disk()) return;
  progress->set_awaits_disk(false);
  if (input.asked != progress->next() - 1 || !progress->can_send(config_.replication)) return;
  if (!input.previous || input.entries.empty()) return offer_snapshot(*progress);
  const Index previous = input.previous->index;
  const bool may_go_back = progress->state() == Progress::State::probe && progress->match() <= previous;
  if (previous != input.asked && !(previous < input.asked && may_go_back)) {
    return progress->set_term_max({UINT64_MAX});
  }
  std::size_t bytes = 0;
  for (const Record& record : input.entries) bytes += record.size();
  progress->on_sent_old(*input.previous, input.entries.back().last(), bytes);
  send(input.member, Append{.previous = *input.previous, .commit = commit_, .entries = input.entries});
}

// Detects a lost append to a member that is catching up from the leader's disk. The leader sends an empty append, which
// the member rejects if it lacks earlier entries (P32 in test/pitfalls.md). The empty append needs the term of the last
// entry sent. If compaction has made that term unknown, the leader probes the member again instead.
void Core::look_for_lost_message(Progress& progress) {
  if (!reads_old_log_ || progress.can_send(config_.replication)) return;
  const std::optional<Position> previous = progress.old_previous();
  if (!previous) return progress.probe_again();
  send(progress.id(), Append{.previous = *previous, .commit = commit_, .entries = {}});
}

}  // namespace zraft::raft
