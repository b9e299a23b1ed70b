// SPDX-License-Identifier: Apache-2.0
//
// The leases of a store: their time to live, and the index of the entry that renewed each last. A lease never ends by
// itself: a command ends it, and only if it was not renewed meanwhile (kv::EndLeases). Which keys a lease owns is in
// the store's index of owners.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "zraft/kv/revisions.h"

namespace zraft::machines {

// The same at all members, or their answers would differ.
constexpr std::size_t leases_max = 1'000'000;
constexpr std::int64_t lease_bytes = 128;  // for the quota

class LeaseTable {
 public:
  [[nodiscard]] std::size_t size() const { return leases_.size(); }
  [[nodiscard]] std::optional<kv::LeaseState> find(std::int64_t lease) const;
  // When the lease was granted or renewed last. Snapshots do not contain it, so it is 0 after one. A leader does not
  // need it then, because its term began later. Requires: the lease exists.
  [[nodiscard]] ClusterTime renewed_at(std::int64_t lease) const { return leases_.at(lease).renewed_at; }
  void grant(const kv::LeaseState& lease, ClusterTime time = {});  // requires: it does not exist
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
  std::uint64_t digest_ = 0;  // a sum, so the order does not matter
};

}  // namespace zraft::machines
