// SPDX-License-Identifier: Apache-2.0
//
// What the clients of a store have put into it: keys with their history, and leases. The quota limits both together.
#pragma once

#include <cstdint>

#include "zraft/base/digest.h"
#include "zraft/machines/store/lease_table.h"
#include "zraft/machines/store/versioned_map.h"

namespace zraft::machines {

struct Contents {
  VersionedMap values = {};
  LeaseTable leases = {};  // empty unless `values` has a history

  // The size of the keys and leases, as the quota counts it.
  [[nodiscard]] std::uint64_t data_bytes() const { return with_leases(values.now().quota_bytes().bytes); }
  // The part of data_bytes() that is always in memory.
  [[nodiscard]] std::uint64_t data_memory() const { return with_leases(values.now().quota_bytes().memory); }
  [[nodiscard]] std::uint64_t with_leases(std::int64_t keys) const {
    return static_cast<std::uint64_t>(keys) + leases.size() * std::uint64_t{lease_bytes};
  }
  // The minimum size of an etcd database with the same contents.
  [[nodiscard]] std::uint64_t database_bytes() const {
    return values.database_bytes() + leases.size() * lease_database_bytes;
  }
  // Returns a checksum of the contents, in constant time. Members that have applied the same entries get the same
  // checksum, whichever snapshots they have restored.
  [[nodiscard]] std::uint64_t digest() const {
    const std::uint64_t keys = values.now().digest();
    if (!values.has_history()) return keys;
    return mix(mix(mix(keys, kv::number_of(values.revision())), kv::number_of(values.compacted())), leases.digest());
  }
};

}  // namespace zraft::machines
