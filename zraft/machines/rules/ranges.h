// SPDX-License-Identifier: Apache-2.0
//
// Reads a range of keys, with filters, sorting and a limit, or computes the size of the result without building it.
// Only stores with revisions support orders other than key order. Errors: those of the store and its values.
#pragma once

#include <cstddef>

#include "zraft/machines/store/kv_store.h"
#include "zraft/machines/store/value_reader.h"

namespace zraft::machines {

constexpr std::size_t item_overhead = 64;  // size counted for each item of a result, besides its key and value

[[nodiscard]] Result<kv::MvccKeyValue> stored_of(const KvItem& item, ValueReader& values);
[[nodiscard]] std::size_t size_of(const KvItem& item);

// Reads a range. Each item counts towards `range.page_bytes` with its key, its value and `overhead` more bytes.
// Requires, here and in the next two functions: the store can still read `range.revision`.
[[nodiscard]] Result<kv::RangeResult> read(const KvStore& store, ValueReader& values, const kv::RangeOperation& range,
                                           std::size_t overhead = item_overhead);
// Like read(), and adds the size of the items to `bytes`. The result is incomplete if `bytes` exceeds `bytes_max`.
[[nodiscard]] Result<kv::RangeResult> read_within(const KvStore& store, ValueReader& values,
                                                  const kv::RangeOperation& range, std::size_t bytes_max,
                                                  std::size_t& bytes);
// Returns an upper bound for the size of the items that read() would return. Stops counting once the size exceeds
// `enough`. With a limit of N, counts the N largest items of the range, because earlier operations of the transaction
// can change which items are returned.
[[nodiscard]] Result<std::size_t> result_size(const KvStore& store, const kv::RangeOperation& range,
                                              std::size_t enough);

}  // namespace zraft::machines
