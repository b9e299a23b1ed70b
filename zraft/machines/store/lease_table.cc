// SPDX-License-Identifier: Apache-2.0
//
// See lease_table.h.
#include "zraft/machines/store/lease_table.h"

#include <algorithm>

#include "zraft/base/digest.h"

namespace zraft::machines {
namespace {

constexpr std::size_t overdue_max = 500;
constexpr std::size_t postponed_max = 5'000;
// A longer time to live is treated as this long (100 years), so that computing the expiry time cannot overflow.
constexpr std::int64_t seconds_counted_max = std::int64_t{100} * 365 * 24 * 3600;

Duration time_to_live_of(std::int64_t seconds) {
  return Duration::seconds(std::clamp<std::int64_t>(seconds, 0, seconds_counted_max));
}

std::uint64_t digest_of(const kv::LeaseState& state) {
  const std::uint64_t digest =
      mix(mix(static_cast<std::uint64_t>(state.lease), static_cast<std::uint64_t>(state.seconds)),
          static_cast<std::uint64_t>(state.renewed));
  return state.used == Duration{} ? digest : mix(digest, static_cast<std::uint64_t>(state.used.ns));
}

}  // namespace

ClusterTime LeaseTable::Lease::end(ClusterTime since) const { return {start(since).ns + time_to_live_of(seconds).ns}; }

ClusterTime LeaseTable::Lease::next_check(ClusterTime since) const {
  return std::min(end(since), ClusterTime{std::max(marked_at, since).ns + checkpoint_interval.ns});
}

void LeaseTable::move(std::int64_t id, Lease& lease, ClusterTime due) {
  auto place = by_due_.extract({lease.due, id});
  lease.due = place.value().first = due;
  by_due_.insert(std::move(place));
}

std::optional<kv::LeaseState> LeaseTable::find(std::int64_t lease) const {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return std::nullopt;
  return found->second.state(lease);
}

void LeaseTable::grant(const kv::LeaseState& lease, ClusterTime time) {
  Lease fresh{.seconds = lease.seconds,
              .renewed = lease.renewed,
              .marked_at = own(time),
              .used = std::clamp(lease.used, Duration{}, time_to_live_of(lease.seconds))};
  fresh.due = fresh.next_check(fresh.marked_at);
  leases_.emplace(lease.lease, fresh);
  by_due_.emplace(fresh.due, lease.lease);
  by_renewal_.emplace(lease.renewed, lease.lease);
  digest_ += digest_of(fresh.state(lease.lease));
}

std::int64_t LeaseTable::renew(std::int64_t lease, kv::Renewal index, ClusterTime time) {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return 0;
  Lease& state = found->second;
  digest_ -= digest_of(state.state(lease));
  auto place = by_renewal_.extract({state.renewed, lease});
  state.renewed = place.value().first = index;
  state.marked_at = std::max(state.marked_at, own(time));
  state.used = {};
  state.is_listed = false;
  by_renewal_.insert(std::move(place));
  digest_ += digest_of(state.state(lease));
  return state.seconds;
}

std::int64_t LeaseTable::restart(std::int64_t lease) const {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return 0;
  if (found->second.is_listed || found->second.used != Duration{}) return kv::Renewed::needs_command;
  found->second.marked_at = std::max(found->second.marked_at, now_);
  return found->second.seconds;
}

void LeaseTable::checkpoint(const kv::CheckpointLeases::Running& running, ClusterTime time) {
  const auto found = leases_.find(running.lease);
  if (found == leases_.end() || found->second.renewed != running.renewed) return;
  Lease& lease = found->second;
  digest_ -= digest_of(lease.state(running.lease));
  lease.used.ns = time.ns - std::clamp(running.start.ns, time.ns - time_to_live_of(lease.seconds).ns, time.ns);
  lease.marked_at = std::max(lease.marked_at, own(time));
  move(running.lease, lease, lease.next_check(lease.marked_at));
  digest_ += digest_of(lease.state(running.lease));
}

bool LeaseTable::end(std::int64_t lease) {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return false;
  digest_ -= digest_of(found->second.state(lease));
  by_renewal_.erase({found->second.renewed, lease});
  by_due_.erase({found->second.due, lease});
  leases_.erase(found);
  return true;
}

std::vector<kv::LeaseState> LeaseTable::after(kv::Renewal index, std::size_t count) const {
  std::vector<kv::LeaseState> found;
  for (auto at = by_renewal_.upper_bound({index, INT64_MAX}); at != by_renewal_.end(); ++at) {
    if (found.size() >= count && at->first != found.back().renewed) break;
    found.push_back(leases_.at(at->second).state(at->second));
  }
  return found;
}

void LeaseTable::count_from(kv::Renewal first, ClusterTime time) {
  now_ = std::max(now_, own(time));
  for (auto at = by_renewal_.rbegin(); at != by_renewal_.rend() && at->first >= first; ++at) {
    ClusterTime& marked_at = leases_.at(at->second).marked_at;
    marked_at = std::max(marked_at, own(time));
  }
}

void LeaseTable::begin_term(ClusterTime time) { ahead_ = std::max(ahead_, Duration::nanoseconds(now_.ns - time.ns)); }

std::optional<ClusterTime> LeaseTable::first_due() const {
  return by_due_.empty() ? std::nullopt : std::optional(of_cluster(by_due_.begin()->first));
}

LeaseTable::Due LeaseTable::due(ClusterTime now, ClusterTime since, bool wants_checkpoints) {
  now = own(now);
  since = own(since);
  Due found;
  std::size_t postponed = 0;
  auto at = by_due_.begin();
  while (at != by_due_.end() && at->first <= now && postponed < postponed_max &&
         found.ends.size() + found.checkpoints.leases.size() < overdue_max) {
    const std::int64_t id = at++->second;
    Lease& lease = leases_.at(id);
    if (lease.end(since) <= now) {
      lease.is_listed = true;
      found.ends.push_back({.lease = id, .renewed = lease.renewed});
      continue;
    }
    ClusterTime next = lease.next_check(since);
    if (next <= now) {
      next = std::min(lease.end(since), ClusterTime{now.ns + checkpoint_interval.ns});
      lease.is_listed |= wants_checkpoints;
      if (wants_checkpoints) found.checkpoints.leases.push_back({id, lease.renewed, of_cluster(lease.start(since))});
    }
    move(id, lease, next);
    ++postponed;
  }
  return found;
}

}  // namespace zraft::machines
