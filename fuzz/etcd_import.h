// SPDX-License-Identifier: Apache-2.0
//
// The invariant that the fuzzers of etcd's files share: a member can restore whatever was imported.
#pragma once

#include <utility>

#include "fuzz/fuzzer.h"
#include "test/machines/memory_snapshot.h"
#include "zraft/machines/files/store_snapshot.h"
#include "zraft/machines/rules/store_import.h"

namespace zraft::fuzz {

// The memory that any import may use: for an empty store, and for the tables that protobuf builds on first use.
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
