// SPDX-License-Identifier: Apache-2.0
//
// The leases of a store, each with its time to live and the index of its last renewal. A lease never expires by itself:
// the command kv::EndLeases ends it, unless it was renewed meanwhile. The store's index of owners records which keys a
// lease owns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "zraft/kv/revisions.h"

namespace zraft::machines {

// This limit must be equal at all members, or their answers would differ.
constexpr std::size_t leases_max = 1'000'000;
constexpr std::int64_t lease_bytes = 128;           // what one lease counts for the quota
constexpr std::uint64_t lease_database_bytes = 26;  // and at least in etcd's database: element, id and record

class LeaseTable {
 public:
  [[nodiscard]] std::size_t size() const { return leases_.size(); }
  [[nodiscard]] std::optional<kv::LeaseState> find(std::int64_t lease) const;
  // Returns the time of the last grant or renewal. Snapshots omit this time, so it is 0 after a restore. A leader does
  // not need the time then, because its term began later. Requires: the lease exists.
  [[nodiscard]] ClusterTime renewed_at(std::int64_t lease) const { return leases_.at(lease).renewed_at; }
  void grant(const kv::LeaseState& lease, ClusterTime time = {});  // requires: the lease does not exist
  // Returns the time to live in seconds, 0 if there is no such lease.
  std::int64_t renew(std::int64_t lease, kv::Renewal index, ClusterTime time = {});
  bool end(std::int64_t lease);  // false: there is no such lease
  // Calls `visit` for the leases that were renewed after this index, in order, until it returns false.
  template <class Visit>
  void visit_after(kv::Renewal index, Visit visit) const {
    for (auto at = by_renewal_.upper_bound({index, INT64_MAX}); at != by_renewal_.end(); ++at) {
      if (!visit(*find(at->second))) return;
    }
  }
  [[nodiscard]] std::uint64_t digest() const { return digest_; }

 private:
  struct Lease {
    std::int64_t seconds = 0;
    kv::Renewal renewed = 0;
    ClusterTime renewed_at;
  };
  std::map<std::int64_t, Lease> leases_;
  std::set<std::pair<kv::Renewal, std::int64_t>> by_renewal_;
  std::uint64_t digest_ = 0;  // a sum over the leases, so their order does not matter
};

}  // namespace zraft::machines
