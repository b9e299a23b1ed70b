// SPDX-License-Identifier: Apache-2.0
//
// See lease_table.h.
#include "zraft/machines/lease_table.h"

#include "zraft/base/digest.h"

namespace zraft::machines {
namespace {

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
  leases_.emplace(lease.lease, Lease{.seconds = lease.seconds, .renewed = lease.renewed, .renewed_at = time});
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
  state.renewed_at = time;
  by_renewal_.insert(std::move(place));
  digest_ += digest_of(lease, state.seconds, state.renewed);
  return state.seconds;
}

bool LeaseTable::end(std::int64_t lease) {
  const auto found = leases_.find(lease);
  if (found == leases_.end()) return false;
  digest_ -= digest_of(lease, found->second.seconds, found->second.renewed);
  by_renewal_.erase({found->second.renewed, lease});
  leases_.erase(found);
  return true;
}

}  // namespace zraft::machines
