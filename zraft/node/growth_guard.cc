// SPDX-License-Identifier: Apache-2.0
//
// See growth_guard.h.
#include "zraft/node/growth_guard.h"

#include <algorithm>

namespace zraft::node {
namespace {

// How long a leader without room in its log waits before it asks another member again to lead, in election timeouts.
constexpr std::int64_t yield_pause_min = 10;
constexpr std::int64_t yield_pause_max = 10'000;
constexpr std::size_t small_log = std::size_t{1} << 20;  // is not worth a second snapshot on a full disk
constexpr std::size_t small_entry = 256;                 // as those that keep sessions alive

}  // namespace

bool GrowthGuard::has_room_for(std::size_t bytes) const {
  const bool is_short =
      member_.core.is_leader() && (member_.runner.saver().is_outrun() || member_.is_short_of_memory());
  return !is_short && may_grow(bytes);
}

Result<> GrowthGuard::check(raft::EntryType type, BytesView data, BytesView command, std::size_t bytes) {
  if (has_room_for(bytes)) return {};
  // Only a large state tells which commands add data.
  if (member_.runner.has_large_state() ? !member_.runner.machine().adds_data(type, data, command)
                                       : bytes <= small_entry)
    return {};
  if (!may_grow(bytes)) return refuse();
  // Otherwise the log would fill the memory, and the next start would have to apply all of it.
  return fail(Code::busy, "writes arrive faster than the disk takes them, and nothing was written: try again");
}

// The next snapshot of a store writes the values of the log once more, so they need room twice, maybe on two disks.
bool GrowthGuard::may_grow(std::size_t bytes) const {
  if (member_.runner.has_stopped() || !member_.core.is_leader() || !member_.runner.has_large_state()) return true;
  const std::size_t unsaved = bytes + member_.core.log().bytes_after(member_.core.snapshot().last.index) +
                              member_.runner.saver().needs().unlogged_bytes;
  return member_.log.has_room_to_grow(bytes + unsaved) && member_.snapshots.has_room(unsaved);
}

// The client tries again as long as something may help: first a new measurement and a snapshot, then another leader.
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
  return fail(may_pass ? Code::busy : Code::no_space,
              "the disk of the leader is nearly full, and nothing was written: delete keys and compact the history, "
              "or free space there");
}

void GrowthGuard::let_another_lead() {
  const Instant now = member_.loop.now();
  if (now < next_handover_ || member_.core.membership().voters.size() < 2) return;
  const Duration timeout = member_.core.config().election_timeout;
  pause_ = std::clamp(pause_ * 2, timeout * yield_pause_min, timeout * yield_pause_max);
  next_handover_ = now + pause_;
  member_.hand_over();
}

}  // namespace zraft::node
