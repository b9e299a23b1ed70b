// SPDX-License-Identifier: Apache-2.0
//
// The law of the fuzzers of etcd's files: whatever is imported, a member can restore it.
#pragma once

#include <utility>

#include "fuzz/fuzzer.h"
#include "test/machines/memory_snapshot.h"
#include "zraft/machines/files/store_snapshot.h"
#include "zraft/machines/rules/store_import.h"

namespace zraft::fuzz {

// An empty store, and protobuf's tables at their first use.
inline constexpr std::size_t memory_of_an_import = std::size_t{1} << 20;

inline void expect_restorable(machines::StoreImport store) {
  const std::uint64_t digest = store.store().contents().digest();
  test::MemorySnapshotWriter writer;
  CHECK(std::move(store).finish(0).write(writer).has_value(), "memory takes everything");
  test::MemorySnapshotReader reader(writer.files);
  const Result<machines::MemoryStore> restored = machines::restore_store(reader);
  CHECK(restored.has_value(), restored.error().text);
  CHECK(restored->contents().digest() == digest, "a member has the state that was imported");
}

}  // namespace zraft::fuzz
