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
constexpr std::int64_t seconds_counted_max = std::int64_t{100} * 365 * 24 * 3600;  // so that no sum overflows

ClusterTime end_of(ClusterTime start, std::int64_t seconds) {
  return {start.ns + Duration::seconds(std::clamp<std::int64_t>(seconds, 0, seconds_counted_max)).ns};
}

std::uint64_t digest_of(std::int64_t lease, std::int64_t seconds, kv::Renewal renewed) {
  return mix(mix(static_cast<std::uint64_t>(lease), static_cast<std::uint64_t>(seconds)),
             static_cast<std::uint64_t>(renewed));
}

}  // namespace

std::optional<kv::LeaseState> LeaseTable::find(std::int64_t lease) const {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return std::nullopt;
  return kv::LeaseState{.lease = lease, .seconds = found->second.seconds, .renewed = found->second.renewed};
}

void LeaseTable::grant(const kv::LeaseState& lease, ClusterTime time) {
  const ClusterTime due = end_of(own(time), lease.seconds);
  leases_.emplace(lease.lease,
                  Lease{.seconds = lease.seconds, .renewed = lease.renewed, .renewed_at = own(time), .due = due});
  by_due_.emplace(due, lease.lease);
  by_renewal_.emplace(lease.renewed, lease.lease);
  digest_ += digest_of(lease.lease, lease.seconds, lease.renewed);
}

std::int64_t LeaseTable::renew(std::int64_t lease, kv::Renewal index, ClusterTime time) {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return 0;
  Lease& state = found->second;
  digest_ -= digest_of(lease, state.seconds, state.renewed);
  auto place = by_renewal_.extract({state.renewed, lease});
  state.renewed = place.value().first = index;
  state.renewed_at = std::max(state.renewed_at, own(time));
  state.is_overdue = false;
  by_renewal_.insert(std::move(place));
  digest_ += digest_of(lease, state.seconds, state.renewed);
  return state.seconds;
}

std::int64_t LeaseTable::restart(std::int64_t lease) const {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return 0;
  if (found->second.is_overdue) return kv::Renewed::needs_command;
  found->second.renewed_at = std::max(found->second.renewed_at, now_);
  return found->second.seconds;
}

bool LeaseTable::end(std::int64_t lease) {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return false;
  digest_ -= digest_of(lease, found->second.seconds, found->second.renewed);
  by_renewal_.erase({found->second.renewed, lease});
  by_due_.erase({found->second.due, lease});
  leases_.erase(found);
  return true;
}

std::vector<kv::LeaseState> LeaseTable::after(kv::Renewal index, std::size_t count) const {
  std::vector<kv::LeaseState> found;
  for (auto at = by_renewal_.upper_bound({index, INT64_MAX}); at != by_renewal_.end(); ++at) {
    if (found.size() >= count && at->first != found.back().renewed) break;
    found.push_back({.lease = at->second, .seconds = leases_.at(at->second).seconds, .renewed = at->first});
  }
  return found;
}

void LeaseTable::count_from(kv::Renewal first, ClusterTime time) {
  now_ = std::max(now_, own(time));
  for (auto at = by_renewal_.rbegin(); at != by_renewal_.rend() && at->first >= first; ++at) {
    ClusterTime& renewed_at = leases_.at(at->second).renewed_at;
    renewed_at = std::max(renewed_at, own(time));
  }
}

void LeaseTable::begin_term(ClusterTime time) { ahead_ = std::max(ahead_, Duration::nanoseconds(now_.ns - time.ns)); }

std::optional<ClusterTime> LeaseTable::first_due() const {
  return by_due_.empty() ? std::nullopt : std::optional(of_cluster(by_due_.begin()->first));
}

std::vector<kv::LeaseState> LeaseTable::overdue(ClusterTime now, ClusterTime since) {
  now = own(now);
  since = own(since);
  std::vector<kv::LeaseState> found;
  std::size_t postponed = 0;
  auto at = by_due_.begin();
  while (at != by_due_.end() && at->first <= now && found.size() < overdue_max && postponed < postponed_max) {
    const auto place = at++;
    Lease& lease = leases_.at(place->second);
    const ClusterTime due = end_of(std::max(lease.renewed_at, since), lease.seconds);
    if (due <= now) {
      lease.is_overdue = true;
      found.push_back({.lease = place->second, .seconds = lease.seconds, .renewed = lease.renewed});
      continue;
    }
    auto moved = by_due_.extract(place);
    lease.due = moved.value().first = due;
    by_due_.insert(std::move(moved));
    ++postponed;
  }
  return found;
}

}  // namespace zraft::machines
