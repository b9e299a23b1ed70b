// SPDX-License-Identifier: Apache-2.0
//
// The limits of the log (P35), for leaders and followers. A limit must never block the work that would free capacity:
//
//   uncommitted entries   a commit frees them. The leader's own entries, which a commit may need, have no limit
//   the log in memory     a snapshot frees it, but only its committed part. So a full member asks for a snapshot
//                         (Output::needs_snapshot), and takes the entries without which its leader cannot commit
//   the retained tail     it is dropped when new entries need the memory
//
// An entry that is larger than a limit is accepted when nothing else counts for that limit.
#include <algorithm>

#include "zraft/raft/core.h"

namespace zraft::raft {

// Drops the entries that a snapshot covers, if necessary. Returns true if the log then has at most `bytes_max` bytes.
bool Core::shrink_log_to(std::size_t bytes_max) {
  if (log_.bytes() <= bytes_max) return true;
  free_to_ = std::max(free_to_, snapshot_.last.index);
  cut_log();
  if (log_.bytes() <= bytes_max) return true;
  // A snapshot is expensive, so one is requested only if it would free at least half of the log.
  if (snapshot_.last.index < applied_ && log_.bytes_after(applied_) <= log_.bytes() / 2) out_.needs_snapshot = true;
  return false;
}

static std::size_t nearly_full(const Config& config) { return config.log_bytes_max - (config.log_bytes_max / 16); }

bool Core::has_room() const { return log_.bytes() <= nearly_full(config_); }

// Shrinks a nearly full log, or requests a snapshot, because a leader does not hand over to a member whose log is full.
// Normally new entries trigger the shrinking, but a leader that is stuck sends no entries.
void Core::make_room_to_lead() { static_cast<void>(shrink_log_to(nearly_full(config_))); }

// `taken`: the size of the entries that are about to be appended before this one.
Code Core::may_append(Leader& role, std::size_t payload_size, std::size_t taken) {
  if (payload_size > config_.command_bytes_max) return Code::too_large;
  // During a handover the leader accepts no proposals, or the target would never have the whole log.
  if (role.handover) return Code::busy;
  const std::size_t size = taken + record_header_size + payload_size;
  const auto fits_beside = [&](std::size_t limit) { return taken == 0 || size <= limit; };
  const auto others_max = [&](std::size_t limit) { return limit - std::min(limit, size); };
  const std::size_t uncommitted_max = config_.uncommitted_bytes_max;
  if (!fits_beside(uncommitted_max) || log_.bytes_after(commit_) > others_max(uncommitted_max)) return Code::busy;
  if (!fits_beside(config_.log_bytes_max) || !shrink_log_to(others_max(config_.log_bytes_max))) {
    if (!role.full_since) role.full_since = now_;
    return Code::busy;
  }
  role.full_since.reset();
  return Code::ok;
}

// Returns how many leading entries of `append` a follower accepts although its log is full. It accepts entries without
// a command. It also accepts commands of earlier terms, if its log is mostly uncommitted and has no entry of `term`.
// Thesis 3.6.2: a new leader commits nothing until a majority has its first entry, which follows those commands. A
// follower cannot make room with a snapshot until it learns what is committed, so a refusal would block the group. The
// follower's log stays bounded, because all these entries fit in the leader's memory.
std::size_t Core::count_exempt(Term term, const Append& append) const {
  const Index commit = std::max(commit_, std::min({append.commit, append.previous.index, log_.last().index}));
  const bool is_mostly_uncommitted = log_.bytes_after(commit) * 2 >= log_.bytes_after(snapshot_.last.index);
  const bool awaits_first_commit = log_.last().term < term && is_mostly_uncommitted;
  const auto is_limited = [&](const Record& record) {
    return record.has_command() && (!awaits_first_commit || record.term() == term);
  };
  return static_cast<std::size_t>(std::ranges::find_if(append.entries, is_limited) - append.entries.begin());
}

// A follower's limit for the log size is above the leader's, so that only a follower whose snapshots lag or fail
// reaches it.
std::span<const Record> Core::acceptable_entries(const Append& append) {
  if (append.entries.empty() || shrink_log_to(config_.log_bytes_max + config_.uncommitted_bytes_max)) {
    return append.entries;
  }
  return std::span(append.entries).first(count_exempt(hard_.term, append));
}

}  // namespace zraft::raft
