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

// All three require: the store has the revision of the range. `overhead`: of an item in a page.
[[nodiscard]] Result<kv::RangeResult> read(const KvStore& store, const kv::RangeOperation& range,
                                           std::size_t overhead = item_overhead);
// The same, and adds the size of the items to `bytes`. The result is incomplete if that exceeds `bytes_max`.
[[nodiscard]] Result<kv::RangeResult> read_within(const KvStore& store, const kv::RangeOperation& range,
                                                  std::size_t bytes_max, std::size_t& bytes);
// The greatest size that the items of read() can have, or any number above `enough`. After writes and deletions, a
// limit may choose any of the present items, so the largest ones count.
[[nodiscard]] Result<std::size_t> result_size(const KvStore& store, const kv::RangeOperation& range,
                                              std::size_t enough);

}  // namespace zraft::machines
