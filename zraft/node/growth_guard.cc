// SPDX-License-Identifier: Apache-2.0
//
// See growth_guard.h.
#include "zraft/node/growth_guard.h"

#include <algorithm>

namespace zraft::node {
namespace {

// A leader that lacks disk space tries to hand over. These limit the pause between attempts, in election timeouts.
constexpr std::int64_t yield_pause_min = 10;
constexpr std::int64_t yield_pause_max = 10'000;
// On a nearly full disk, a further snapshot is tried when the log has grown, or the state has shrunk, by this much.
constexpr std::size_t small_log = std::size_t{1} << 20;
constexpr std::size_t small_entry = 256;  // an entry up to this size counts as small, such as a session's keep-alive

}  // namespace

bool GrowthGuard::has_room_for(std::size_t bytes) const {
  return !member_.core.is_leader() || (!refused_ && obstacle_to_growth(bytes) == Obstacle::none);
}

Result<> GrowthGuard::check(raft::EntryType type, BytesView data, BytesView command, std::size_t bytes) {
  if (has_room_for(bytes)) return {};
  // Always accept commands that add no data, such as deletions. Only a state machine with a LargeState can identify
  // them. Without a LargeState, accept all small entries instead.
  if (member_.runner.has_large_state() ? !member_.runner.machine().adds_data(type, data, command)
                                       : bytes <= small_entry)
    return {};
  const Obstacle obstacle = obstacle_to_growth(bytes);
  if (obstacle == Obstacle::none) {
    refused_.reset();
    return {};
  }
  note_refusal(bytes);
  if (obstacle == Obstacle::disk_nearly_full) return refuse();
  // Without this backpressure the log would fill the memory, and the next start would have to apply all of it.
  return fail(Code::busy, "writes arrive faster than the disk takes them, and nothing was written: try again");
}

bool GrowthGuard::admit_to_log(std::size_t bytes) {
  if (member_.log.has_room(bytes)) {
    if (!member_.core.is_leader() && bytes > small_entry) refused_.reset();
    return true;
  }
  note_refusal(bytes);
  member_.on_refused();
  return false;
}

GrowthGuard::Shortage GrowthGuard::shortage() const {
  const Instant now = member_.loop.now();
  const bool is_recent = refused_ && now - refused_->last < refusal_memory;
  const auto obstacle_for = [&](std::size_t bytes) {
    if (!member_.log.has_room(bytes)) return Obstacle::disk_full;
    const Obstacle obstacle = obstacle_to_growth(bytes);
    // Obstacle::backlog means that snapshots do not keep up with the writes. It is reported only if it lasts, because
    // under load each snapshot delays writes for a moment.
    const bool is_brief = obstacle == Obstacle::backlog && (!is_recent || refused_->last - refused_->since < long_wait);
    return is_brief ? Obstacle::none : obstacle;
  };
  const std::size_t unsaved = member_.runner.has_large_state() ? unsaved_bytes() : 0;
  Shortage found{.obstacle = obstacle_for(small_entry),
                 .disk = std::ranges::min({member_.log.disk(), member_.snapshots.disk(unsaved)}, {}, &Level::left)};
  found.disk.used = std::min(found.disk.used + unsaved, found.disk.limit);
  const Obstacle of_refused = is_recent ? obstacle_for(refused_->bytes) : Obstacle::none;
  // So far, `found` holds the obstacle for a small write. Replace it with the obstacle for the last refused write if a
  // small write has no obstacle, or if the refused write meets the worst one, disk_full.
  if (of_refused != found.obstacle && (found.obstacle == Obstacle::none || of_refused == Obstacle::disk_full)) {
    found.obstacle = of_refused;
    found.bytes = refused_->bytes;
  }
  found.may_hand_over = !refused_ && may_hand_over();
  return found;
}

// Returns what prevents a write of `bytes` that adds data. In a key-value store, a new value needs disk space twice: in
// the log, and in the next snapshot. The log and the snapshots may be on different disks, so both are checked.
Obstacle GrowthGuard::obstacle_to_growth(std::size_t bytes) const {
  if (!member_.runner.has_stopped() && member_.runner.has_large_state()) {
    const std::size_t unsaved = bytes + unsaved_bytes();
    const bool fits =
        member_.log.has_room_to_grow(bytes + unsaved) && unsaved <= member_.snapshots.disk(unsaved).left();
    if (!fits) return Obstacle::disk_nearly_full;
  }
  return member_.runner.saver().is_outrun() || member_.is_short_of_memory() ? Obstacle::backlog : Obstacle::none;
}

std::size_t GrowthGuard::unsaved_bytes() const {
  return member_.core.log().bytes_after(member_.core.snapshot().last.index) +
         member_.runner.saver().needs().unlogged_bytes;
}

void GrowthGuard::note_refusal(std::size_t bytes) {
  const Instant now = member_.loop.now();
  const bool goes_on = refused_ && now - refused_->last < refusal_memory;
  refused_ = {.bytes = bytes, .since = goes_on ? refused_->since : now, .last = now};
}

// Refuses a write because the disk is nearly full. Tries to get space: first by a new measurement of the disk and a
// snapshot, then by a handover to another leader. Returns `busy` while these may still help, so that the client
// retries. After that it returns no_space.
std::unexpected<Error> GrowthGuard::refuse() {
  const Instant now = member_.loop.now();
  const raft::Index snapshot = member_.core.snapshot().last.index;
  const bool has_grown = snapshot != refusals_.snapshot && member_.core.log().bytes_after(snapshot) >= small_log;
  const Duration timeout = member_.core.config().election_timeout;
  const std::uint64_t stored_bytes = member_.runner.saver().needs().stored_bytes.value_or(0);
  const bool has_shrunk = stored_bytes + small_log <= refusals_.stored_bytes;
  if (has_grown || has_shrunk || refusals_.last + timeout * yield_pause_min < now) {
    refusals_.since = now;
    refusals_.snapshot = snapshot;
    refusals_.stored_bytes = stored_bytes;
    member_.runner.saver().save_now([](const Result<raft::SnapshotMeta>&) {});
  }
  refusals_.last = now;
  if (now - refusals_.since >= timeout) let_another_lead();
  const bool may_pass = member_.runner.saver().is_saving() || now - refusals_.since < timeout * 2;
  if (!may_pass) member_.on_refused();
  return fail(may_pass ? Code::busy : Code::no_space,
              "the disk of the leader is nearly full, and nothing was written: delete keys and compact the history, "
              "or free space there");
}

bool GrowthGuard::may_hand_over() const {
  return next_handover_ <= member_.loop.now() && member_.core.membership().voters.size() > 1;
}

void GrowthGuard::let_another_lead() {
  if (!may_hand_over()) return;
  const Duration timeout = member_.core.config().election_timeout;
  pause_ = std::clamp(pause_ * 2, timeout * yield_pause_min, timeout * yield_pause_max);
  next_handover_ = member_.loop.now() + pause_;
  member_.hand_over();
}

}  // namespace zraft::node
