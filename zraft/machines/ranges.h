// SPDX-License-Identifier: Apache-2.0
//
// Reads a range of keys: filters, sorts and limits them, and tells the size of the result without making it. Only
// stores with revisions can be read in another order than that of the keys. Errors: those of the store.
#pragma once

#include <cstddef>

#include "zraft/machines/kv_store.h"

namespace zraft::machines {

constexpr std::size_t item_overhead = 64;  // of an item in a result, besides its key and value

[[nodiscard]] kv::MvccKeyValue stored_of(const KvItem& item, bool without_value = false);
[[nodiscard]] std::size_t size_of(const KvItem& item);

// Both require: the store has the revision of the range. `overhead`: of an item in a page.
[[nodiscard]] Result<kv::RangeResult> read(const KvStore& store, const kv::RangeOperation& range,
                                           std::size_t overhead = item_overhead);
// The size of the items that read() returns, or any number above `enough`. `may_change`: keys are written or deleted
// before the read. Then the limit may choose any of the present items, so the largest ones count.
[[nodiscard]] Result<std::size_t> result_size(const KvStore& store, const kv::RangeOperation& range, bool may_change,
                                              std::size_t enough);

}  // namespace zraft::machines
