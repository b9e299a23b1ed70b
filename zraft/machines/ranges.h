// SPDX-License-Identifier: Apache-2.0
//
// Reads a range of etcd: filters, sorts and limits its keys, and tells the size of the result without making it.
#pragma once

#include <cstddef>

#include "zraft/kv/revisions.h"
#include "zraft/machines/versioned_map.h"

namespace zraft::machines {

constexpr std::size_t item_overhead = 64;  // of an item in a result, besides its key and value

[[nodiscard]] kv::Stored stored_of(const CowMap::Item& item, bool without_value = false);
[[nodiscard]] std::size_t size_of(const CowMap::Item& item);

// Both require: `values` has the revision of the range.
[[nodiscard]] kv::RangeResult read(const VersionedMap& values, const kv::RangeOperation& range);
// The size of the items that read() returns, or any number above `enough`. `may_change`: keys are written or deleted
// before the read. Then the limit may choose any of the present items, so the largest ones count.
[[nodiscard]] std::size_t result_size(const VersionedMap& values, const kv::RangeOperation& range, bool may_change,
                                      std::size_t enough);

}  // namespace zraft::machines
